/**
 * A FIFO queue with constant-time operations, so that a backlog of many thousands of messages does not slow down each
 * delivery.
 */

type Link<T> = { readonly value: T; next: Link<T> | undefined };

export type LinkedQueue<T> = Readonly<{
  push(value: T): void;
  pushFront(value: T): void;
  shift(): T | undefined;
  peek(): T | undefined;
  size(): number;
}>;

export function linkedQueue<T>(): LinkedQueue<T> {
  let front: Link<T> | undefined;
  let tail: Link<T> | undefined;
  let size = 0;
  return {
    push(value) {
      const link: Link<T> = { value, next: undefined };
      if (tail === undefined) front = link;
      else tail.next = link;
      tail = link;
      size += 1;
    },
    pushFront(value) {
      front = { value, next: front };
      tail ??= front;
      size += 1;
    },
    shift() {
      const firstLink = front;
      if (firstLink === undefined) return undefined;
      front = firstLink.next;
      if (front === undefined) tail = undefined;
      size -= 1;
      return firstLink.value;
    },
    peek: () => front?.value,
    size: () => size,
  };
}
