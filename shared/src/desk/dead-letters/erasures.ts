/**
 * Recognizes a late or retained copy of an erased message. An erasure leaves no tombstone, but its plan keeps its filter
 * and the erased IDs for 90 days, which is longer than Pub/Sub keeps a message.
 *
 * Plans have no index by item. A process therefore lists all plans once, and then only the latest. It keeps the IDs and
 * the filter of every erasure in memory, including drafts, because a plan's list never changes.
 */
import { forEachWithConcurrency } from '../../async/pool.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { firstPublishMsOf } from '../../publish/origin.ts';
import type { AuditRecord } from '../core/audit.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { parseInput } from '../../core/parameters.ts';
import { rangeOf } from '../core/records.ts';
import { createErasureFilter, ERASURE_ACTION, ERASURE_FILTER, type ErasureFilter } from './erasure-filter.ts';
import { readAllPages } from '../plans/kind.ts';
import { chunkIndexesOf, findChunk, isActive, type Plan } from '../plans/plan.ts';
import { findDeadLetter } from './dead-letter.ts';
import { ErasureIndex } from './erasure-index.ts';

export const ERASE_ACTION = 'dead-letters erase';
/** The class of a dead letter in a plan that erases everywhere. */
export const DEAD_LETTER_CLASS = 'dead-letter';

/** A plan is stored some time after its `draftedAtMs`, which comes from the operator's clock. */
const MAX_DRAFT_LAG_MS = 5 * 60_000;

type ItemLocation = Readonly<{ plan: Plan; chunkIndex: number }>;

export class Erasures {
  readonly #desk: Pick<Desk, 'records' | 'clock' | 'description'>;
  readonly #indexedPlans = new Set<string>();
  readonly #locationsById = new Map<string, readonly ItemLocation[]>();
  readonly #filters = new ErasureIndex<Readonly<{ plan: Plan; filter: ErasureFilter }>>();
  /** Every erasure that was drafted before this time is in the index. */
  #indexedUntilMs = 0;
  #refreshing: Promise<void> | undefined;

  constructor(desk: Pick<Desk, 'records' | 'clock' | 'description'>) {
    this.#desk = desk;
  }

  /** Call it before the other methods. It costs one query, which concurrent calls share. */
  refresh(): Promise<void> {
    return (this.#refreshing ??= this.#readNewPlans().finally(() => (this.#refreshing = undefined)));
  }

  /** Whether an erasure's filter matches a message that was published before it. Pausing or stopping a plan ends that. */
  async covers(message: Message, receivers: readonly DescribedFunction[]): Promise<boolean> {
    const publishedMs = firstPublishMsOf(message);
    for (const { plan, filter } of this.#filters.find(message, receivers)) {
      if (plan.draftedAtMs < publishedMs || filter.compare(message, receivers) !== 'equal') continue;
      const state = (await this.#desk.records.get<Plan>('plans', plan.id))?.value.state;
      if (state === 'running' || state === 'done') return true;
    }
    return false;
  }

  /** Whether any erasure, even a draft, lists the dead letter. */
  lists(id: string): boolean {
    return this.#locationsById.has(id);
  }

  /** Whether a dead letter that `lists` has found was erased after `publishedMs`. */
  async hasErasedSince(id: string, publishedMs: number): Promise<boolean> {
    const { records } = this.#desk;
    for (const { plan, chunkIndex } of this.#locationsById.get(id) ?? []) {
      const items = await findChunk(records, plan, chunkIndex);
      const status = items?.find((item) => item.id === id)?.status ?? 'pending';
      if (status === 'pending') continue;
      // An item's result is stored after its deletion, and never if the plan is interrupted.
      const isErased = status === 'done' || (await findDeadLetter(records, id)) === undefined;
      if (isErased && publishedMs < (await this.#readEndMs(plan))) return true;
    }
    return false;
  }

  /** An item has no time of its own, so it counts as erased when its plan ended or was paused. */
  async #readEndMs({ id, draftedAtMs }: Plan): Promise<number> {
    const { records } = this.#desk;
    const storedPlan = await records.get<Plan>('plans', id);
    if (storedPlan !== undefined && isActive(storedPlan.value)) return Infinity;
    const query = { ...rangeOf('byKey', `${hashOf(id)}/`), limit: 20, isDescending: true };
    const { items } = await records.list<AuditRecord>('audit', query);
    const findTime = (action: string) => items.find(({ value }) => value.action === action)?.value.atMs;
    return findTime('plan ended') ?? findTime('plans pause') ?? draftedAtMs;
  }

  async #readNewPlans(): Promise<void> {
    const { records, clock } = this.#desk;
    const completeUntilMs = clock.now() - MAX_DRAFT_LAG_MS;
    const range = rangeOf('byTime', '', { from: new Date(this.#indexedUntilMs).toISOString() });
    const pages = readAllPages((page) => records.list<Plan>('plans', { ...range, limit: 200, ...page }));
    for await (const page of pages)
      for (const { value: plan } of page) {
        if ([ERASE_ACTION, ERASURE_ACTION].includes(plan.action) && !this.#indexedPlans.has(plan.id))
          await this.#addPlan(plan);
        // A refresh that fails keeps its progress.
        this.#indexedUntilMs = Math.min(plan.draftedAtMs, completeUntilMs);
      }
    this.#indexedUntilMs = Math.max(0, completeUntilMs);
  }

  async #addPlan(plan: Plan): Promise<void> {
    const isDeadLetter = (name: string): boolean =>
      plan.action === ERASE_ACTION || name === DEAD_LETTER_CLASS;
    const chunkIndexes = plan.classes.some(({ name }) => isDeadLetter(name)) ? chunkIndexesOf(plan) : [];
    await forEachWithConcurrency(20, chunkIndexes, async (chunkIndex) => {
      const location = { plan, chunkIndex };
      for (const item of (await findChunk(this.#desk.records, plan, chunkIndex)) ?? [])
        if (item.status !== 'excluded' && isDeadLetter(item.class))
          this.#locationsById.set(item.id, [...(this.#locationsById.get(item.id) ?? []), location]);
    });
    if (plan.action === ERASURE_ACTION) {
      const { where, key } = plan.input;
      const input = parseInput(ERASURE_FILTER, { where, key });
      this.#filters.add({ plan, filter: createErasureFilter(this.#desk.description, input) });
    }
    this.#indexedPlans.add(plan.id);
  }
}
