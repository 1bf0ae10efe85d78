/**
 * Test doubles for the services that a handler calls, such as a payment provider or a mailer. Each method call is a
 * step where a fault can be injected. Applied calls are recorded for the invariants.
 */
import { TransientError } from '../../core/errors.ts';
import { callable, checkOptions, flag, listOf, text } from '../../core/options.ts';
import type { SimulatedProcess } from './machine.ts';
import { jsonOf, formatForTrace } from './format-value.ts';
import type { RunState } from './world.ts';

type Method = (...args: never[]) => unknown;

/** The arguments of any method of `Api`. */
type ArgumentsOf<Api> = {
  [Name in keyof Api]: Api[Name] extends Method ? Parameters<Api[Name]> : never;
}[keyof Api];

export type EffectOptions<Api extends object> = Readonly<{
  /**
   * Returns a call's idempotency key, or undefined if it has none. A second call of the same method with the same key
   * returns the first result and is not applied. Default: calls have no key.
   */
  idempotentBy?: (...args: ArgumentsOf<Api>) => string | undefined;
  /**
   * Returns the resource that a call writes to (`of`) and the fencing token that it sends. The double rejects a token
   * with `FENCED` if it has seen a higher one for that resource. Default: tokens are not checked.
   */
  fencedBy?: (...args: ArgumentsOf<Api>) => Readonly<{ of: string; token: string | undefined }>;
  /** Creates an in-memory implementation for each run. Default: every method resolves to undefined. */
  fake?: () => Api;
  /** The methods that change nothing. They can fail, but are not recorded in `applied`. Default: none. */
  reads?: readonly (keyof Api & string)[];
  /** Allows a run to skip this effect without counting as lost work, as for a metric. Default: false. */
  optional?: boolean;
}>;

/** The value that `effect` returns. The handler receives a double of type `Api`. */
export type Effect<Api extends object> = Readonly<{ kind: 'effect'; api?: Api }>;

/** The effects of a handler under test, by name. */
export type Effects = Readonly<Record<string, Effect<object>>>;

/** The doubles that the handler receives, by effect name. */
export type Doubles<Given extends Effects> = Readonly<{
  [Name in keyof Given]: Given[Name] extends Effect<infer Api> ? Api : never;
}>;

/** A call that took effect. */
export type AppliedCall = Readonly<{
  method: string;
  args: readonly unknown[];
  /** Milliseconds since the run began. */
  atMs: number;
}>;

/** The record of an effect that invariants receive. */
export type AppliedCalls = Readonly<{
  /** The calls that took effect, in order. It excludes reads, rejected calls and repeats of an idempotency key. */
  applied: readonly AppliedCall[];
}>;

const optionsByEffect = new WeakMap<Effect<object>, EffectOptions<Record<string, Method>>>();

/**
 * Declares a test double for a service that your handler calls. All methods of `Api` must return promises. Throws
 * ConfigError `INVALID_OPTION` for invalid options.
 *
 * @example
 * type Card = { charge(order: { key: string; cents: number }): Promise<void> };
 * const card = effect<Card>({ idempotentBy: (order) => order.key });
 */
export function effect<Api extends object = Record<string, (...args: unknown[]) => Promise<unknown>>>(
  options: EffectOptions<Api> = {},
): Effect<Api> {
  checkOptions<EffectOptions<Api>>(options, {
    idempotentBy: callable,
    fencedBy: callable,
    fake: callable,
    reads: listOf(text, 'an array of method names'),
    optional: flag,
  });
  const effectHandle: Effect<Api> = Object.freeze({ kind: 'effect' });
  optionsByEffect.set(effectHandle, options as unknown as EffectOptions<Record<string, Method>>);
  return effectHandle;
}

export const isEffect = (value: unknown): value is Effect<object> =>
  typeof value === 'object' && value !== null && optionsByEffect.has(value as Effect<object>);

/** An applied call, with the index of the message that caused it. */
type AppliedCallRecord = AppliedCall & Readonly<{ message: number | undefined }>;

/** The state of an effect during one run. */
export type EffectState = Readonly<{
  /** Returns the test double that the given simulated process calls. */
  doubleFor(simulatedProcess: Pick<SimulatedProcess, 'call'>): object;
  /** Calls a method of the effect as a step of the given process. */
  invoke(
    simulatedProcess: Pick<SimulatedProcess, 'call'>,
    method: string,
    args: readonly unknown[],
  ): Promise<unknown>;
  applied: readonly AppliedCallRecord[];
  /**
   * The `effect.method` name of each call that was ignored because another message had used its idempotency key with
   * different arguments.
   */
  sharedKeys: readonly string[];
  /** If true, the effect's calls are not compared with the calls of the fault-free run. */
  isOptional: boolean;
}>;

export const createEffectStates = (runState: RunState, effects: Effects): ReadonlyMap<string, EffectState> =>
  new Map(
    Object.entries(effects).map(([name, declaredEffect]) => [
      name,
      createEffectState(runState, name, declaredEffect),
    ]),
  );

function createEffectState(runState: RunState, name: string, declaredEffect: Effect<object>): EffectState {
  const {
    idempotentBy,
    fencedBy,
    fake,
    reads = [],
    optional = false,
  } = optionsByEffect.get(declaredEffect) ?? {};
  const implementation = fake?.();
  const appliedCalls: AppliedCallRecord[] = [];
  const resultsByKey = new Map<
    string,
    Readonly<{ value: unknown; args: unknown; message: number | undefined }>
  >();
  const sharedKeys: string[] = [];
  const highestTokens = new Map<string, bigint>();
  const checkFencingToken = (args: readonly unknown[]): void => {
    const { of, token } = fencedBy?.(...(args as never[])) ?? {};
    if (of === undefined || token === undefined) return;
    const highestToken = highestTokens.get(of) ?? 0n;
    if (BigInt(token) < highestToken) {
      throw new TransientError('FENCED', `token ${token} is lower than ${highestToken}`);
    }
    highestTokens.set(of, BigInt(token));
  };
  const applyCall = async (method: string, args: readonly unknown[], message: number | undefined) => {
    const callImplementation = async (): Promise<unknown> =>
      copyOf(await implementation?.[method]?.call(implementation, ...(copyOf(args) as never[])));
    if (reads.includes(method)) return { value: await callImplementation(), note: '' };
    const key = idempotentBy?.(...(args as never[]));
    const methodKey = `${method} ${key}`;
    const firstCall = key === undefined ? undefined : resultsByKey.get(methodKey);
    if (firstCall !== undefined) {
      if (firstCall.message !== message && jsonOf(firstCall.args) !== jsonOf(args))
        sharedKeys.push(`${name}.${method}`);
      return { value: firstCall.value, note: '(same key, not applied again)' };
    }
    checkFencingToken(args);
    const value = await callImplementation();
    const traceNote = runState.isTraced ? (REPEAT_LABELS[countRepeat(method, args)] ?? '← again') : '';
    appliedCalls.push({ method, args, atMs: runState.clock.monotonic(), message });
    if (key !== undefined) resultsByKey.set(methodKey, { value, args, message });
    return { value, note: traceNote };
  };
  const countsByCall = new Map<string, number>();
  /** Returns how many times an identical call was applied before. */
  const countRepeat = (method: string, args: readonly unknown[]): number => {
    const callSignature = `${method} ${jsonOf(args)}`;
    const previousCount = countsByCall.get(callSignature) ?? 0;
    countsByCall.set(callSignature, previousCount + 1);
    return previousCount;
  };

  const invokeMethod: EffectState['invoke'] = async (simulatedProcess, method, originalArgs) => {
    const args = copyOf(originalArgs);
    const pendingCall = { name: `${name}.${method}`, activity: runState.current() };
    if (!optional) runState.unanswered.add(pendingCall);
    const message = pendingCall.activity?.message;
    const isRead = reads.includes(method);
    const result = await simulatedProcess
      .call({
        name: `${name}.${method}`,
        kind: isRead ? 'read' : 'write',
        about: () => `${name}.${method}(${args.map(formatForTrace).join(', ')})`,
        apply: () => applyCall(method, args, message),
        answer: ({ value, note }) =>
          [value === undefined && !isRead ? 'ok' : formatForTrace(value), note].filter(Boolean).join('   '),
      })
      .finally(() => runState.unanswered.delete(pendingCall));
    return copyOf(result.value);
  };

  return {
    applied: appliedCalls,
    isOptional: optional,
    invoke: invokeMethod,
    sharedKeys,
    doubleFor: (simulatedProcess) =>
      createDouble((method, args) => invokeMethod(simulatedProcess, method, args), implementation),
  };
}

/**
 * Creates an object that forwards every method call to `call`. If `fake` is given, the object has only the methods of
 * `fake`.
 */
export const createDouble = (
  call: (method: string, args: unknown[]) => Promise<unknown>,
  fake?: object,
): object =>
  new Proxy(
    {},
    {
      get(_target, method) {
        if (typeof method === 'symbol' || IGNORED_PROPERTIES.has(method)) return undefined;
        const member: unknown = fake && Reflect.get(fake, method);
        if (fake !== undefined && typeof member !== 'function') return member;
        return (...args: unknown[]) => {
          const resultPromise = call(method, args);
          // An injected error in a call that is not awaited must not end the process.
          resultPromise.catch(() => undefined);
          return resultPromise;
        };
      },
    },
  );

/**
 * Copies arrays and plain objects, as a network call would. `structuredClone` would reject a callback and convert a
 * Buffer.
 */
function copyOf<Value>(value: Value, ancestors: readonly unknown[] = []): Value {
  if (typeof value !== 'object' || value === null || ancestors.includes(value)) return value;
  const copyPart = (part: unknown): unknown => copyOf(part, [...ancestors, value]);
  if (Array.isArray(value)) return value.map(copyPart) as Value;
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copyPart(part)])) as Value;
}

/** Properties that JavaScript reads from any object that is awaited or printed. */
const IGNORED_PROPERTIES: ReadonlySet<string> = new Set(['then', 'toJSON', 'inspect', 'constructor']);

const REPEAT_LABELS = ['', '← second', '← third', '← fourth', '← fifth'];
