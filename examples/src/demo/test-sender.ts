/** Pushes the test messages to the functions, and waits for each ack. */
import { type Clock, sleep } from 'pubsub-guarantees';
import type { ToolkitAddresses } from 'pubsub-guarantees-emulator';
import { LANES, type Lane } from './lanes.ts';
import { type Arrival, MARK } from './observed.ts';
import { push } from './push.ts';
import { batchesFor, originalsFor, type Phase, type TestMessage } from './test-messages.ts';
import { PATIENCE_MS } from './waiting.ts';

const RETRY_MS = 250;
/** No emulator's message ID has 16 digits. */
const FIRST_MESSAGE_ID = 1e15;

/** No method rejects. A timeout sets `error`, so that the report can still show the other violations. */
export class TestSender {
  readonly #addresses: ToolkitAddresses;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #firstPublishMs: number;
  /** A function gets no more messages after its first timeout, because a copy of an unfinished message proves nothing. */
  readonly #errors = new Map<Lane, string>();

  constructor(addresses: ToolkitAddresses, clock: Clock, signal: AbortSignal) {
    this.#addresses = addresses;
    this.#clock = clock;
    this.#signal = signal;
    // The publish times are a millisecond apart, and none may be in the future.
    this.#firstPublishMs = clock.now() - 1_000;
  }

  get error(): string | undefined {
    return this.#errors.size === 0 ? undefined : [...this.#errors.values()].join(', and ');
  }

  async send(phase: Phase): Promise<void> {
    await Promise.all(
      LANES.map(async (lane) => {
        for (const batch of batchesFor(lane, phase)) {
          await Promise.all(batch.map((message) => this.#deliver(lane, message)));
        }
      }),
    );
  }

  /** `arrivals` must grow as test messages arrive. */
  async waitForOriginals(arrivals: readonly Arrival[]): Promise<void> {
    const waits = LANES.flatMap((lane) =>
      originalsFor(lane).map((message) =>
        this.#retry(lane, `forward the test message "${message.data}"`, () =>
          arrivals.some(({ topic, data }) => topic === lane.target && Buffer.from(message.data).equals(data)),
        ),
      ),
    );
    await Promise.all(waits);
  }

  #deliver(lane: Lane, { position, mark, data, attributes }: TestMessage): Promise<void> {
    const { project, functions } = this.#addresses;
    const subscription = `projects/${project}/subscriptions/${lane.source}-sub`;
    const message = {
      messageId: String(FIRST_MESSAGE_ID + position),
      publishTime: new Date(this.#firstPublishMs + position).toISOString(),
      data: btoa(data),
      attributes: { ...attributes, [MARK]: mark },
    };
    return this.#retry(lane, `acknowledge the test message "${data}"`, (signal) =>
      push(functions[lane.name], { subscription, message }, signal),
    );
  }

  async #retry(
    lane: Lane,
    goal: string,
    attempt: (signal: AbortSignal) => Promise<boolean> | boolean,
  ): Promise<void> {
    const timeout = AbortSignal.timeout(PATIENCE_MS);
    const signal = AbortSignal.any([this.#signal, timeout]);
    while (!this.#signal.aborted && !this.#errors.has(lane) && !(await attempt(signal))) {
      if (timeout.aborted) this.#errors.set(lane, `${lane.name} did not ${goal}`);
      await sleep(this.#clock, RETRY_MS, signal);
    }
  }
}
