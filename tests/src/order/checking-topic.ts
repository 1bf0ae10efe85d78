/**
 * A simulated handler of the `fifo` function, and a fake topic that checks each Publish request. The messages of a
 * request must share one ordering key and have consecutive sequence numbers. The request must be sent under a live
 * lease, and not after a pending or failed request.
 */
import { PermanentError, TransientError } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import type { ListForwarding } from '#shared/core/list-handler.ts';
import type { Message, OutgoingMessage } from '#shared/core/message.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { isSkipped } from '#shared/order/stream/stream-state.ts';
import { forwardList } from '#shared/publish/forward-list.ts';
import { publishing } from '#shared/publish/publishing.ts';
import type { Process } from '#shared/testing/engine/process.ts';
import type { Request } from './faulty-store.ts';
import { refOf } from './schedule.ts';
import type { World } from './world.ts';

export type PublishBatch = (messages: readonly OutgoingMessage[]) => Promise<readonly string[]>;

const TOPIC = 'out';
/** Each multiple of this number stays out of the lists, so that a batch needs several requests. */
const UNLISTED_EVERY = 6;

export function forwardingHandler(
  world: World,
  process: Process<Request>,
): Readonly<{ handler: Handler; lists: ListForwarding }> {
  const { recording, traffic, mutation } = world;
  const topic = checkingTopic(world, process);
  const publishBatch = mutation.publishBatch?.(topic) ?? topic;
  const publish = async (message: OutgoingMessage): Promise<string> => (await topic([message])).join();
  const forward: Handler = async ({ data }, { fencingToken = '0', deadline }) => {
    const content = data.toString();
    const { key, number } = parse(content);
    const fate = traffic.fatal.get(content);
    recording.starts.count += 1;
    if (fate === 'kills') {
      if (process.alive()) increment(recording.kills, content);
      process.crash();
      return new Promise(() => undefined);
    }
    if (fate === 'retry') {
      increment(recording.failures, `${key}#${number}`);
      return retry(new Error('never'));
    }
    const attributes = { token: fencingToken, deadline: String(deadline) };
    return ack('handled', [{ topic: TOPIC, data, attributes, orderingKey: key }]);
  };
  const excludes = ({ data }: Message): boolean => parse(data.toString()).number % UNLISTED_EVERY === 0;
  return {
    handler: compose(forward, [publishing({ publish })]),
    lists: { handler: forwardList(forward, publishBatch), excludes },
  };
}

function checkingTopic(
  { clock, store, recording, traffic }: World,
  { call }: Process<Request>,
): PublishBatch {
  /**
   * Maps each lease to the last sequence number whose publish was confirmed. The value is `closed` while a request is
   * pending, or after a request ended with an unknown result.
   */
  const leases = new Map<string, number | 'closed'>();
  const check = (holds: boolean, text: string): void => {
    if (!holds) recording.violations.push(`${Math.round(clock.monotonic())} ms: ${text}`);
  };
  return async (messages) => {
    const token = messages[0]?.attributes['token'] ?? '';
    const effects = messages.map(({ data }) => ({ ...parse(Buffer.from(data).toString()), token }));
    const { key = '', number: first = 0 } = effects[0] ?? {};
    const lease = `${key} ${token}`;
    const name = `the request ${effects.map(({ content }) => content).join(' ')}`;
    const state = store.stateOf(refOf(key));
    const confirmed = leases.get(lease) ?? state?.last ?? 0;
    check(confirmed === first - 1, `${name} was sent after ${confirmed}`);
    check(state === undefined || !isSkipped(state, first), `${name} was sent after a skip`);
    for (const [index, { attributes, orderingKey }] of messages.entries()) {
      check(effects[index]?.number === first + index, `${name} is out of order`);
      check(orderingKey === messages[0]?.orderingKey, `${name} has two ordering keys`);
      check(clock.monotonic() < Number(attributes['deadline']), `${name} was sent after its deadline`);
    }
    leases.set(lease, 'closed');
    const isRejected = await call('publish', async () => {
      if (effects.some(({ content }) => traffic.fatal.get(content) === 'permanent')) return true;
      recording.effects.push(...effects);
      return false;
    }).catch((cause: unknown) => {
      throw new TransientError('PUBLISH_TIMEOUT', 'the outcome is unknown', { cause });
    });
    leases.set(lease, isRejected ? confirmed : first + messages.length - 1);
    if (!isRejected) return effects.map(({ content }) => content);
    if (messages.length === 1) increment(recording.failures, `${key}#${first}`);
    throw new PermanentError('FATAL', 'never');
  };
}

function parse(content: string): Readonly<{ key: string; number: number; content: string }> {
  const [key = '', number] = content.split('#');
  return { key, number: Number(number), content };
}

const increment = (counts: Map<string, number>, name: string): void =>
  void counts.set(name, (counts.get(name) ?? 0) + 1);
