/** Runs one history and a final repair, and checks how often each event took effect. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import type { Message } from '#shared/core/message.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { applyForWorker, applyPlan } from '../command.ts';
import { dataOf, deploy, type Deployed, hasWork } from './deployment.ts';
import type { Schedule } from './schedule.ts';

export type Invariant = 'no event takes effect twice' | 'every event takes effect';
type Violation = Readonly<{ invariant: Invariant; data: string; effects: number }>;
type Step<Kind> = Extract<Schedule['steps'][number], { kind: Kind }>;

/** A retry can cause a new conflict, so the operator repeats the repair until it finds nothing. */
const MAX_REPAIRS = 3;
/** Desk runs only a few plans at a time. */
const MAX_ACTIVE_PLANS = 4;

class History {
  /** The cases that this history has reached. */
  readonly cases = new Set<string>();
  readonly #schedule: Schedule;
  readonly #deployment: ReturnType<typeof deploy>;
  /** The `sentAt` attribute of each publish, by the event's number. */
  readonly #publishes = new Map<number, string[]>();
  readonly #waitingDrafts: PlanReport[] = [];
  readonly #activePlans: string[] = [];
  #onConflict: Schedule['onConflict'];

  constructor(code: Deployed, schedule: Schedule) {
    this.#schedule = schedule;
    this.#onConflict = schedule.onConflict;
    this.#deployment = deploy(code, schedule);
    const { failures, retention } = this.#deployment;
    for (const [order, event] of schedule.events.entries())
      failures.set(dataOf(event.id, order), [...event.failures]);
    let seed = schedule.retentionSeed;
    retention.read = (messages) => shuffleWithRepeats(messages, (seed += 1));
  }

  async run(): Promise<readonly Violation[]> {
    for (const step of this.#schedule.steps) {
      if (step.kind === 'publish') await this.#publish(step);
      else if (step.kind === 'draft') await this.#draft(step);
      else if (step.kind === 'apply') await this.#applyLate(step);
      else if (step.kind === 'sweep') await this.#sweep();
      else this.#switchPolicy();
    }
    await this.#repair();
    return this.#findViolations();
  }

  async #publish({ event: order, sentAt, isMissed }: Step<'publish'>): Promise<void> {
    const { id, isDelayed } = this.#eventOf(order);
    // A message with an empty ID is repaired as a dead letter, so it must arrive.
    const isLost = isMissed && id !== '';
    const earlier = this.#publishes.get(order) ?? [];
    this.#publishes.set(order, [...earlier, sentAt]);
    if (earlier.length > 0)
      this.cases.add(earlier.includes(sentAt) ? 'equal retry' : 'retry with another attribute');
    if (id === '') this.cases.add('empty ID');
    if (isDelayed) this.cases.add('delayed message');
    if (isLost) this.cases.add('missed message');
    await this.#deployment.publish(id, order, { sentAt, ...(isDelayed && { delay: '90s' }) }, isLost);
  }

  async #draft({ plan, runBy }: Step<'draft'>): Promise<void> {
    const draft = await this.#dryRun(plan);
    if (!hasWork(draft)) return;
    if (runBy === 'later') this.#waitingDrafts.push(draft);
    else await this.#apply(draft, runBy === 'command' ? applyPlan : applyForWorker);
  }

  async #dryRun(plan: Step<'draft'>['plan']): Promise<PlanReport> {
    const { drafts } = this.#deployment;
    const draft = await (plan === 'replay with new IDs'
      ? drafts.replay({ newDedupIds: true })
      : drafts[plan]());
    for (const item of draft.items) this.cases.add(`${plan} predicts ${item.class}`);
    return draft;
  }

  async #applyLate({ draft: index }: Step<'apply'>): Promise<void> {
    const [draft] = this.#waitingDrafts.splice(index % (this.#waitingDrafts.length || 1), 1);
    if (draft === undefined) return;
    this.cases.add('late draft');
    await this.#apply(draft, applyForWorker);
  }

  async #apply({ id }: PlanReport, apply: typeof applyPlan): Promise<void> {
    if (this.#activePlans.length === MAX_ACTIVE_PLANS) await this.#sweep();
    if ((await apply(this.#deployment.world, id)).state === 'running') this.#activePlans.push(id);
  }

  async #sweep(): Promise<void> {
    const { world } = this.#deployment;
    if (this.#activePlans.length > 1) this.cases.add('concurrent plans');
    await world.sweep();
    for (const id of this.#activePlans.splice(0)) {
      const { action, items } = await world.finish(id);
      for (const { status } of items) this.cases.add(`${action} ends with an item ${status}`);
    }
  }

  #eventOf(order: number): Schedule['events'][number] {
    return this.#schedule.events[order] ?? assert.fail(`There is no event ${order}.`);
  }

  #switchPolicy(): void {
    this.#onConflict = this.#onConflict === 'ack' ? 'deadLetter' : 'ack';
    this.#deployment.setOnConflict(this.#onConflict);
    this.cases.add(`switch to ${this.#onConflict}`);
  }

  /** The operator fixes the handler, and then edits, retries and replays. */
  async #repair(): Promise<void> {
    const { failures, world, run } = this.#deployment;
    if (world.published.some(({ attributes }) => attributes['deadLetterReason'] === 'BUG'))
      this.cases.add('handler failure');
    failures.clear();
    await this.#sweep();
    for (let round = 1; round <= MAX_REPAIRS; round += 1) {
      await world.clock.advance(5 * 60_000);
      let hasFoundWork = false;
      for (const plan of ['edit', 'retry', 'replay with new IDs'] as const) {
        const draft = await this.#dryRun(plan);
        hasFoundWork ||= hasWork(draft);
        await run(draft);
      }
      if (!hasFoundWork) return;
    }
  }

  #findViolations(): readonly Violation[] {
    const { hasSelector } = this.#schedule;
    return [...this.#publishes].flatMap(([order, publishes]): Violation[] => {
      const { id } = this.#eventOf(order);
      const data = dataOf(id, order);
      const effects = this.#deployment.world.effects.filter((effect) => effect === data).length;
      // An empty ID marks no copies, so each of its publishes counts as an event.
      if (effects > (id === '' ? publishes.length : 1))
        return [{ invariant: 'no event takes effect twice', data, effects }];
      // If a selector finds an empty value, only another selector or an ID for each dead letter helps.
      const isRepairable = id !== '' || !hasSelector;
      return effects === 0 && isRepairable ? [{ invariant: 'every event takes effect', data, effects }] : [];
    });
  }
}

function shuffleWithRepeats(messages: readonly Message[], seed: number): readonly Message[] {
  const sample = (arbitrary: fc.Arbitrary<Message[]>) => fc.sample(arbitrary, { seed, numRuns: 1 }).flat();
  const deliveries = [...messages, ...sample(fc.subarray([...messages]))];
  return sample(fc.shuffledSubarray(deliveries, { minLength: deliveries.length }));
}

export async function playHistory(code: Deployed, schedule: Schedule) {
  const history = new History(code, schedule);
  return { violations: await history.run(), cases: history.cases };
}
