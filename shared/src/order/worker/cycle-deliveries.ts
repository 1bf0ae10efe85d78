/** Limits a cycle whose commit was rejected because of a message to hold, so that the next attempt can succeed. */
import type { PlanInput } from '../plan/draft.ts';
import type { HeldMessageCache } from '../plan/held-message-cache.ts';
import type { CompletePlan } from '../plan/plan.ts';
import type { Delivery } from '../stream/mailbox.ts';

export class CycleDeliveries {
  #expectsCopy = false;
  #mailbox: ReadonlySet<Delivery> | undefined;

  /** Later deliveries wait for the next cycle. Otherwise each large one could get this cycle's commit rejected again. */
  closeMailbox(mailbox: readonly Delivery[]): void {
    this.#mailbox ??= new Set(mailbox);
  }

  /** Call it after a rejected transaction, whose only cause is a delivery with a number that is already held. */
  expectCopyAmong(mailbox: readonly Delivery[]): void {
    this.#expectsCopy = true;
    this.closeMailbox(mailbox);
  }

  /** Returns the numbers to look up before the plan is committed, so that it is not rejected again. */
  possibleCopies({ create }: Pick<CompletePlan, 'create'>, view: HeldMessageCache): readonly number[] {
    if (!this.#expectsCopy) return [];
    return create.map(({ number }) => number).filter((number) => view.at(number) === 'unknown');
  }

  /** Omits the deliveries that arrived after the mailbox was closed. */
  restrict<Inputs extends Pick<PlanInput, 'mailbox'>>(inputs: Inputs): Inputs {
    const closedMailbox = this.#mailbox;
    return closedMailbox
      ? { ...inputs, mailbox: inputs.mailbox.filter((item) => closedMailbox.has(item)) }
      : inputs;
  }

  clear(): void {
    this.#mailbox = undefined;
    this.#expectsCopy = false;
  }
}
