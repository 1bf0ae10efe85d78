/** One consumer with in-memory stores, a queue and a return subscription, on a virtual clock. */
import { contextFor } from '#shared/core/context.ts';
import { codeOf } from '#shared/core/errors.ts';
import type { Handler } from '#shared/core/handler.ts';
import type { Attributes, Message } from '#shared/core/message.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { memoryClaims } from '#shared/dedup/memory.ts';
import { republish } from '#shared/delay/index.ts';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { memoryPublisher, virtualClock } from '#shared/testing/index.ts';

export const SOURCE = 'projects/shop/subscriptions/billing';
export const RETURN = 'projects/shop/subscriptions/billing-return';
const RETURN_TOPIC = 'projects/shop/topics/billing-return';

let consumerCount = 0;

export class Consumer {
  readonly clock = virtualClock();
  readonly log = memoryLog();
  readonly publisher = memoryPublisher();
  readonly queue = memoryTasks({ clock: this.clock });
  readonly ledger = memoryLedger({ clock: this.clock });
  readonly claims = memoryClaims({ clock: this.clock });
  /** The options that every `guarded` call needs. */
  readonly base = { publisher: this.publisher, deadLetterTopic: 'dead', returnSubscription: RETURN };
  /** The options of a stage that uses the queue. */
  readonly queued = { clock: this.clock, topic: RETURN_TOPIC };
  /** Warnings are limited for each consumer name. */
  readonly #name = `billing-${(consumerCount += 1)}`;
  readonly #returns = memoryPublisher();
  #deliveredReturns = 0;
  #lastId = 100;

  constructor() {
    const { clock, log, ledger, queue } = this;
    const ports = { publisher: this.#returns, queue, deadLetters: deadLettering(this.publisher, 'dead') };
    queue.dispatchTo(republish(ports, { clock, log, ledger, allowedTopics: [RETURN_TOPIC] }));
  }

  /** Returns the reason of the acknowledgment, or the code of the error. */
  async deliver(
    handler: Handler,
    text: string,
    attributes: Attributes = {},
    parts: Partial<Message> = {},
  ): Promise<string> {
    const { clock, log } = this;
    const id = String((this.#lastId += 1));
    const delivery = { id, publishTime: new Date(clock.now()), subscription: SOURCE, deliveryAttempt: 1 };
    const context = contextFor(clock, { consumer: this.#name, source: SOURCE, log });
    const outcome = await clock.until(
      handler({ ...delivery, data: Buffer.from(text), attributes, ...parts }, context),
    );
    return outcome.kind === 'ack' ? outcome.reason : codeOf(outcome.error);
  }

  /** Advances the clock, and delivers the returning messages after each second. */
  async wait(handler: Handler, seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      await this.clock.advance(1_000);
      for (const { data, attributes } of this.#returns.published.slice(this.#deliveredReturns)) {
        this.#deliveredReturns += 1;
        await this.deliver(handler, Buffer.from(data).toString(), attributes, { subscription: RETURN });
      }
    }
  }

  /** The reasons of the `copied_attributes` warnings. */
  warnings(): unknown[] {
    return this.log.lines.flatMap(({ fields }) =>
      fields['event'] === 'copied_attributes' ? [fields['reason']] : [],
    );
  }
}
