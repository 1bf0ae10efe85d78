/**
 * The state of one key's history. It is plain data, so that it can be copied and equal states are explored once.
 *
 * The changes are named a, b and c in their true order. A message is named after its change and its route: `b>` has
 * left the queue, `bD` is Desk's retry, `bR` is a redriven dead letter, and `bC` is a publisher's copy.
 */
import type { Message } from '#shared/core/message.ts';
import type { LatestRecord } from '#shared/policies/latest/store.ts';
import type { Entry } from '#shared/schedules/entry.ts';
import type { Task } from '#shared/tasks/task-queue.ts';

export type Content = Pick<Message, 'data' | 'attributes'>;

export class State {
  nowMs = 1.9e12;
  lastId = 9e15;
  entries: Record<string, Entry> = {};
  versions: Record<string, LatestRecord> = {};
  claims: Record<string, true> = {};
  tasks: Task[] = [];
  /** A message that Pub/Sub has dead-lettered is undefined. */
  messages: Record<string, Message | undefined> = {};
  unacked: string[] = [];
  deadLetters: Record<string, Content> = {};
  /** The changes that were delivered. */
  runs: string[] = [];
  /** The changes that an operator has canceled. */
  canceled: string[] = [];
  /** The newest change that has started, or that a schedule has accepted. */
  newestSeen = '';
  /** A schedule whose publish has begun and failed. A newer change cannot stop it. */
  publishing: string | undefined = undefined;
  ranOlderChange = false;
  hasHadTrouble = false;

  copy(): State {
    const copy = Object.assign(new State(), this);
    for (const [name, value] of Object.entries(copy))
      if (typeof value === 'object')
        Reflect.set(copy, name, Array.isArray(value) ? [...value] : { ...value });
    return copy;
  }

  /** IDs rise within a Publish request, but fall between requests, which Pub/Sub allows. */
  stamp(isSameRequest = false): Pick<Message, 'id' | 'publishTime'> {
    this.lastId += isSameRequest ? 1 : -100;
    this.nowMs += isSameRequest ? 0 : 20;
    return { id: String(this.lastId), publishTime: new Date(this.nowMs - 10) };
  }

  publish(name: string, { data, attributes }: Content, to = 'source', isSameRequest = false): void {
    while (name in this.messages) name += "'";
    const subscription = `projects/p/subscriptions/${to}`;
    this.messages[name] = { data, attributes, subscription, ...this.stamp(isSameRequest) };
    this.unacked.push(name);
  }

  acknowledge(name: string): void {
    this.unacked = this.unacked.filter((other) => other !== name);
  }

  see(change: string): void {
    if (change > this.newestSeen) this.newestSeen = change;
  }

  pendingEntries(): Entry[] {
    return Object.values(this.entries).filter(({ delayed }) => delayed !== undefined);
  }
}
