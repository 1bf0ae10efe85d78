/** The part of the local stack's interface that the kit needs, and helpers that describe its gRPC calls. */
import type { Attributes, OutgoingMessage } from '../../core/message.ts';
import type { FaultKind } from '../explore/case-name.ts';
import type { StepKind } from '../explore/world.ts';

export type Rpc = Readonly<{ service: string; method: string; resource: string; request: unknown }>;

type RpcAction = Readonly<
  { type: 'kill-caller'; when: 'before' | 'after' } | { type: 'fail'; code: string } | { type: 'lose-reply' }
>;

export type RpcDecision = Readonly<{ action?: RpcAction | undefined; applied?(status: string): void }>;

/** The stack that `startStack()` from `pubsub-guarantees-emulator` resolves to. */
export type LocalStack = Readonly<{
  addresses: Readonly<{ project: string; pubsub?: string; firestore?: string; tasks?: string }>;
  clock: Readonly<{ now(): number; advance(milliseconds: number): Promise<unknown> }>;
  faults: Readonly<{
    attachCaller(
      caller: Readonly<{ kill(): Promise<unknown>; onCall(call: Rpc): Promise<RpcDecision> }>,
    ): () => void;
  }>;
  documents(): Readonly<Record<string, unknown>>;
  save(): unknown;
  load(savedState: unknown): Promise<void>;
}>;

/**
 * A lost reply is UNAVAILABLE, which Google's clients retry. An error uses a code that Firestore's client does not
 * retry for a plain write, so that the handler sees it.
 */
export const RPC_ACTIONS_BY_FAULT: Readonly<Partial<Record<FaultKind, RpcAction>>> = {
  'crash-before': { type: 'kill-caller', when: 'before' },
  'crash-after': { type: 'kill-caller', when: 'after' },
  'lost-reply': { type: 'lose-reply' },
  error: { type: 'fail', code: 'DEADLINE_EXCEEDED' },
};

/** Used for a service that the stack does not run. Without an emulator address, its client would call Google. */
const UNREACHABLE_ADDRESS = '127.0.0.1:1';

export const environmentFor = ({ addresses }: LocalStack): Readonly<Record<string, string>> => ({
  PUBSUB_EMULATOR_HOST: addresses.pubsub ?? UNREACHABLE_ADDRESS,
  FIRESTORE_EMULATOR_HOST: addresses.firestore ?? UNREACHABLE_ADDRESS,
  CLOUD_TASKS_EMULATOR_HOST: addresses.tasks ?? UNREACHABLE_ADDRESS,
  GOOGLE_CLOUD_PROJECT: addresses.project,
  METADATA_SERVER_DETECTION: 'none',
});

export const kindOf = ({ method }: Rpc): StepKind =>
  /^(?:Get|List|BatchGet|Begin)|Query$/.test(method) ? 'read' : 'write';

/**
 * Returns a short resource name, such as `orders/17` for a document or `topics/receipts` for a topic. A hash is
 * truncated.
 */
export const resourceOf = ({ resource }: Rpc): string =>
  resource
    .replace(/^projects\/[^/]+\/(?:databases\/[^/]+(?:\/documents\/?)?)?/, '')
    .replace(/(\w{8})\w{24,}$/, '$1…');

type PublishRequest = Readonly<{
  messages: readonly Readonly<{ data: Uint8Array; attributes: Attributes; orderingKey: string }>[];
}>;

export function publishedBy({ method, resource: topic, request }: Rpc): readonly OutgoingMessage[] {
  if (method !== 'Publish') return [];
  return (request as PublishRequest).messages.map(({ data, attributes, orderingKey }) => ({
    topic,
    data,
    attributes,
    ...(orderingKey !== '' && { orderingKey }),
  }));
}
