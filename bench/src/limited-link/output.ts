/** Checks the messages that a function publishes against the sequence numbers of their streams. */
import type { Attributes } from '../../../shared/src/core/message.ts';

export class Output {
  /** `gaps` counts the messages that were forwarded before their predecessor. */
  readonly counts = { forwarded: 0, repeats: 0, gaps: 0, deadLetters: 0 };
  readonly #forwarded = new Set<string>();

  record(topic: string, { sequenceKey, sequence }: Attributes): void {
    const number = Number(sequence);
    const has = (other: number): boolean => this.#forwarded.has(`${sequenceKey} ${other}`);
    if (!topic.endsWith('/topics/out')) this.counts.deadLetters += 1;
    else if (has(number)) this.counts.repeats += 1;
    else {
      if (number !== 1 && !has(number - 1)) this.counts.gaps += 1;
      this.#forwarded.add(`${sequenceKey} ${number}`);
      this.counts.forwarded += 1;
    }
  }
}
