/** Gives one message a random history. After each step, it compares Look up with what has reached the output topic. */
import fc from 'fast-check';
import { codeOf } from '#shared/core/errors.ts';
import type { Attributes } from '#shared/core/message.ts';
import { findingsOf } from '#shared/desk/actions/lookup-findings.ts';
import { rangeOf } from '#shared/desk/core/records.ts';
import type { DeadLetter } from '#shared/desk/dead-letters/dead-letter.ts';
import type { SearchResult } from '#shared/desk/diagnosis/search.ts';
import { type Consumer, type Deployment, deploy, type WrapRecords } from './deployment.ts';

export type Invariant =
  | 'Look up never hides a send'
  | 'Look up invents no send'
  | 'every ID finds the dead letters'
  | 'only a forced retry repeats a send'
  | 'an erasure leaves no record';

type Start = Readonly<{
  consumer: Consumer;
  attributes?: Attributes;
  isRefused?: true;
  /** The ID that another message has used before. */
  conflict?: 'number' | 'dedupId';
}>;

const NUMBER = { sequenceKey: 'stream', sequence: '1' };
export const STARTS = {
  forwarded: { consumer: 'pipeline', attributes: NUMBER },
  delayed: { consumer: 'delay', attributes: { delay: '5h' } },
  'delayed with claims': { consumer: 'pipeline', attributes: { delay: '5h' } },
  'refused schedule': { consumer: 'pipeline', attributes: { scheduleKey: 'trial' }, isRefused: true },
  invalid: { consumer: 'delay', attributes: { delay: 'soon' } },
  'invalid in a stream': { consumer: 'fifo', attributes: { ...NUMBER, delay: 'soon' } },
  refused: { consumer: 'delay', isRefused: true },
  'refused with claims': { consumer: 'pipeline', isRefused: true },
  expired: { consumer: 'fifo', attributes: { ...NUMBER, originPublishTime: '2001-01-01T00:00:00Z' } },
  'conflicting number': { consumer: 'fifo', attributes: NUMBER, conflict: 'number' },
  'conflicting dedupId': { consumer: 'pipeline', conflict: 'dedupId' },
} as const satisfies Record<string, Start>;

export const STEPS = [
  'cancel',
  'restore',
  'edit',
  'rename',
  'edit data',
  'retry',
  'force',
  'discard',
  'erase',
  'refuse',
  'wait',
] as const;
type Step = (typeof STEPS)[number];

/** Single steps rarely get a message sent twice, so the runbooks' sequences are added. */
const SEQUENCES: readonly (readonly Step[])[] = [
  ...STEPS.map((step) => [step]),
  ['cancel', 'restore', 'retry'],
  ['restore', 'retry'],
  ['edit', 'retry'],
  ['retry', 'discard'],
  ['discard', 'restore', 'retry'],
  ['restore', 'rename', 'retry'],
];

export const histories = fc.record({
  start: fc.constantFrom(...(Object.keys(STARTS) as (keyof typeof STARTS)[])),
  hasDedupId: fc.boolean(),
  /** `pick` selects one of the message's dead letters. */
  sequences: fc.array(fc.record({ steps: fc.constantFrom(...SEQUENCES), pick: fc.nat(3) }), {
    minLength: 2,
    maxLength: 8,
  }),
});
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never;

const [DATA, EDITED_DATA, OTHER_DATA] = ['mine', 'mine, edited', 'other'];
const SAYS_SENT = /^(Done|Number \d+ is done) |then (edited and )?(retried|put back)/;

class Player {
  readonly violations: { invariant: Invariant; detail: string }[] = [];
  /** The steps that had an effect, and the predictions of retries. */
  readonly cases = new Set<string>();
  /** Every ID that the message has had. The first is its message ID. */
  readonly #ids: string[] = [];
  readonly #deployment: Deployment;
  readonly #start: Start;
  /** The ID of the other message of a conflict. */
  #sharedId: string | undefined;
  #forcedCount = 0;
  #isErased = false;
  /** Cleared by the next step, because a retry that is under way may fail and be stored again. */
  readonly #erasedIds = new Set<string>();

  constructor(deployment: Deployment, start: Start) {
    this.#deployment = deployment;
    this.#start = start;
  }

  async publish(hasDedupId: boolean): Promise<void> {
    const { consumer, attributes = {}, isRefused, conflict } = this.#start;
    const dedupId = hasDedupId || conflict === 'dedupId' ? { dedupId: 'first-id' } : {};
    if (conflict !== undefined) {
      await this.#deployment.publish(consumer, OTHER_DATA, conflict === 'number' ? attributes : dedupId);
      this.#sharedId = conflict === 'number' ? 'stream#1' : 'first-id';
    }
    if (isRefused) this.#deployment.refusals.add(DATA);
    const messageId = await this.#deployment.publish(consumer, DATA, { ...attributes, ...dedupId });
    this.#ids.push(messageId, ...Object.values(dedupId), ...('sequence' in attributes ? ['stream#1'] : []));
    if ('scheduleKey' in attributes) this.#ids.push('trial');
  }

  async #letters(): Promise<readonly DeadLetter[]> {
    const query = { ...rangeOf('byTime', ''), limit: 100 };
    const { items } = await this.#deployment.world.desk.records.list<DeadLetter>('dead-letters', query);
    return items.map(({ value }) => value);
  }

  /** Returns whether the plan had something to do. */
  async #run(action: string, input: object): Promise<boolean> {
    const { world } = this.#deployment;
    const draft = await world.ask(action, input);
    for (const { name } of draft.classes) this.cases.add(`${action}: ${name}`);
    if (draft.counts.pending > 0) await world.apply(draft);
    return draft.counts.pending > 0;
  }

  async take(step: Step, pick: number): Promise<void> {
    this.#erasedIds.clear();
    if (await this.#act(step, pick)) this.cases.add(step);
    await this.#deployment.world.clock.advance(1_000);
  }

  async #act(step: Step, pick: number): Promise<boolean> {
    const { world, refusals } = this.#deployment;
    const { consumer } = this.#start;
    const letters = await this.#letters();
    if (step === 'wait') return world.clock.advance(6 * 3_600_000).then(() => true);
    // A refusal would block a stream, and not create a dead letter.
    if (step === 'refuse')
      return !('sequence' in (this.#start.attributes ?? {})) && refusals.add(DATA).size > 0;
    if (step === 'cancel')
      return consumer !== 'fifo' && this.#run('delayed cancel', { consumer, from: '2000-01-01T00:00:00Z' });
    const states = { restore: /discarded|relaunched|settled/, discard: /open|relaunched/, erase: /./ };
    const candidates = letters.filter(({ state }) => (Reflect.get(states, step) ?? /open/).test(state));
    const letter = candidates[pick % candidates.length];
    if (letter === undefined) return false;
    const { id: ids, state } = letter;
    const retry = { delay: 'original', unordered: true };
    if (step === 'restore' || step === 'discard') return this.#run(`dead-letters ${step}`, { ids, state });
    if (step === 'edit') return this.#run('dead-letters edit', { ids, unset: 'delay', set: `note=${pick}` });
    if (step === 'erase') {
      this.#isErased = true;
      for (const { id } of letters) this.#erasedIds.add(id);
      return this.#run('dead-letters erase', { ids: [...this.#erasedIds] });
    }
    if (step === 'edit data') return this.#editData(ids, retry);
    if (step === 'rename') {
      const dedupId = `id-${this.#ids.length}`;
      const isRenamed = await this.#run('dead-letters edit', { ids, set: `dedupId=${dedupId}` });
      if (isRenamed) this.#ids.push(dedupId);
      return isRenamed;
    }
    const isSent = await this.#run('dead-letters relaunch', { ids, ...retry, force: step === 'force' });
    if (isSent && step === 'force') this.#forcedCount += 1;
    return isSent;
  }

  async #editData(id: string, retry: object): Promise<boolean> {
    const { world } = this.#deployment;
    try {
      await world.ask('dead-letters fix', { id, data: btoa(EDITED_DATA), ...retry });
    } catch (error) {
      if (['DESK_NOT_POSSIBLE', 'INVALID_OPTION'].includes(codeOf(error))) return false;
      throw error;
    }
    await world.sweep();
    return true;
  }

  async check(): Promise<void> {
    const { world, output } = this.#deployment;
    const sendCount = output().filter((data) => data !== OTHER_DATA).length;
    const letters = await this.#letters();
    if (sendCount > 0) this.cases.add(sendCount > 1 ? 'sent twice' : 'sent');
    this.#expect(
      sendCount <= 1 + this.#forcedCount,
      'only a forced retry repeats a send',
      `${sendCount} sends`,
    );
    for (const [index, q] of this.#ids.entries()) {
      const result = await world.ask<SearchResult & { verdict: string }>('lookup', { q });
      const verdicts = findingsOf(result).map(({ verdict }) => verdict);
      const detail = `${q}: ${verdicts.join(' Also: ')}`;
      if (q === this.#sharedId)
        this.#expect(
          verdicts.some((each) => each.startsWith('Done')),
          'Look up never hides a send',
          detail,
        );
      const isGone = result.deadLetters.every(({ id }) => !this.#erasedIds.has(id));
      this.#expect(isGone, 'an erasure leaves no record', detail);
      // An erasure also deletes the record of the sends.
      if (this.#isErased) continue;
      // The message ID must also lead to the dead letters of its retries. An edited copy stands for its original.
      const missing = letters.filter(
        ({ id, state, plan }) =>
          (state !== 'discarded' || plan !== undefined) && !result.deadLetters.some((each) => each.id === id),
      );
      const isFound = index === 0 ? missing.length === 0 : result.deadLetters.length > 0;
      this.#expect(isFound || letters.length === 0, 'every ID finds the dead letters', detail);
      if (q === this.#sharedId) continue;
      // Without a dead letter, only a stream or a claim records a message, and only under the ID that it uses.
      const isRecorded = letters.length > 0 || q === 'stream#1';
      // After a forced retry, the verdict may be about a second copy that is waiting or has failed.
      const saysSent = (this.#forcedCount > 0 ? verdicts : [result.verdict]).some((each) =>
        SAYS_SENT.test(each),
      );
      if (sendCount > 0 && isRecorded) this.#expect(saysSent, 'Look up never hides a send', detail);
      const wasRetried = world.returned().length > 0;
      if (sendCount === 0 && !wasRetried) this.#expect(!saysSent, 'Look up invents no send', detail);
    }
  }

  #expect(holds: boolean, invariant: Invariant, detail: string): void {
    if (!holds) this.violations.push({ invariant, detail });
  }
}

export async function playHistory(wrapRecords: WrapRecords, { start, hasDedupId, sequences }: History) {
  const player = new Player(await deploy(wrapRecords), STARTS[start]);
  player.cases.add(start);
  await player.publish(hasDedupId);
  await player.check();
  for (const { steps, pick } of [...sequences, { steps: ['wait'] as const, pick: 0 }]) {
    for (const step of steps) await player.take(step, pick);
    await player.check();
  }
  return { violations: player.violations, cases: player.cases };
}
