/**
 * Doubles of what a handler does outside of the toolkit: a card service, a mailer, a database of its own. Every call of a
 * method is a step at which the world may fail, and what was applied is remembered for the invariants.
 */
import { TransientError } from '../../core/errors.ts';
import { callable, checkOptions, flag, listOf, text } from '../../core/options.ts';
import type { Machine } from './machine.ts';
import { jsonOf, shown } from './shown.ts';
import type { World } from './world.ts';

type Method = (...args: never[]) => unknown;

/** The arguments of any method of `Api`. */
type ArgumentsOf<Api> = {
  [Name in keyof Api]: Api[Name] extends Method ? Parameters<Api[Name]> : never;
}[keyof Api];

export type EffectOptions<Api extends object> = Readonly<{
  /**
   * The idempotency key of a call, where the service behind honours one: a second call of a method under the same key is
   * answered as the first one and not applied. Undefined for a call without one. Default: no call has a key.
   */
  idempotentBy?: (...args: ArgumentsOf<Api>) => string | undefined;
  /**
   * What a call writes to and the fencing token that it sends, where the service behind refuses a token lower than the
   * highest one that it has seen (`FENCED`). Default: it looks at no token.
   */
  fencedBy?: (...args: ArgumentsOf<Api>) => Readonly<{ of: string; token: string | undefined }>;
  /** Makes what answers, anew for each run: a service in memory. Default: each method resolves with undefined. */
  fake?: () => Api;
  /** The methods that change nothing. They are steps, but not among `applied`, and a run may skip them. Default: none. */
  reads?: readonly (keyof Api & string)[];
  /** A run may do without it and still count as done, as with a fallback or a metric. Default: false. */
  optional?: boolean;
}>;

/** What `effect` makes: `Api` is what the handler gets. */
export type Effect<Api extends object> = Readonly<{ kind: 'effect'; api?: Api }>;

/** The effects of a handler under test, by name. */
export type Effects = Readonly<Record<string, Effect<object>>>;

/** What the handler gets: each effect as its own interface. */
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

/** What invariants see of an effect. */
export type AppliedCalls = Readonly<{
  /** What was applied, in that order: reads, calls that were refused, and repeats of a key, are not among it. */
  applied: readonly AppliedCall[];
}>;

const settings = new WeakMap<Effect<object>, EffectOptions<Record<string, Method>>>();

/**
 * A double of a service that a handler calls, of the interface `Api` whose methods return promises. Throws ConfigError
 * `INVALID_OPTION`.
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
    reads: listOf(text, 'a list of names of methods'),
    optional: flag,
  });
  const made: Effect<Api> = Object.freeze({ kind: 'effect' });
  settings.set(made, options as unknown as EffectOptions<Record<string, Method>>);
  return made;
}

export const isEffect = (value: unknown): value is Effect<object> =>
  typeof value === 'object' && value !== null && settings.has(value as Effect<object>);

/** One application of a call. */
type Applied = AppliedCall & Readonly<{ message: number | undefined }>;

/** The service behind an effect, for one run. */
export type Service = Readonly<{
  /** The double that a process of the run calls. */
  doubleFor(machine: Pick<Machine, 'call'>): object;
  /** One call of a method, as a step of that process. */
  invoke(machine: Pick<Machine, 'call'>, method: string, args: readonly unknown[]): Promise<unknown>;
  applied: readonly Applied[];
  /** Each `effect.method` that was dropped because another message had used its key for other arguments. */
  sharedKeys: readonly string[];
  /** Its calls are not compared with those of the run without a fault. */
  isOptional: boolean;
}>;

export const openServices = (world: World, effects: Effects): ReadonlyMap<string, Service> =>
  new Map(Object.entries(effects).map(([name, given]) => [name, openService(world, name, given)]));

function openService(world: World, name: string, given: Effect<object>): Service {
  const { idempotentBy, fencedBy, fake, reads = [], optional = false } = settings.get(given) ?? {};
  const behind = fake?.();
  const applied: Applied[] = [];
  const answers = new Map<string, Readonly<{ value: unknown; args: unknown; message: number | undefined }>>();
  const sharedKeys: string[] = [];
  const tokens = new Map<string, bigint>();
  const fence = (args: readonly unknown[]): void => {
    const { of, token } = fencedBy?.(...(args as never[])) ?? {};
    if (of === undefined || token === undefined) return;
    const highest = tokens.get(of) ?? 0n;
    if (BigInt(token) < highest) {
      throw new TransientError('FENCED', `token ${token} is lower than ${highest}`);
    }
    tokens.set(of, BigInt(token));
  };
  const apply = async (method: string, args: readonly unknown[], message: number | undefined) => {
    const perform = async (): Promise<unknown> =>
      copyOf(await behind?.[method]?.call(behind, ...(copyOf(args) as never[])));
    if (reads.includes(method)) return { value: await perform(), note: '' };
    const key = idempotentBy?.(...(args as never[]));
    const keyed = `${method} ${key}`;
    const first = key === undefined ? undefined : answers.get(keyed);
    if (first !== undefined) {
      if (first.message !== message && jsonOf(first.args) !== jsonOf(args))
        sharedKeys.push(`${name}.${method}`);
      return { value: first.value, note: '(same key, not applied again)' };
    }
    fence(args);
    const value = await perform();
    const note = world.isTraced ? (ORDINALS[times(method, args)] ?? '← again') : '';
    applied.push({ method, args, atMs: world.clock.monotonic(), message });
    if (key !== undefined) answers.set(keyed, { value, args, message });
    return { value, note };
  };
  const counts = new Map<string, number>();
  /** How often this very call was applied before. */
  const times = (method: string, args: readonly unknown[]): number => {
    const call = `${method} ${jsonOf(args)}`;
    const before = counts.get(call) ?? 0;
    counts.set(call, before + 1);
    return before;
  };

  const invoke: Service['invoke'] = async (machine, method, passed) => {
    const args = copyOf(passed);
    const pending = { name: `${name}.${method}`, activity: world.current() };
    if (!optional) world.unanswered.add(pending);
    const message = pending.activity?.message;
    const isRead = reads.includes(method);
    const answered = await machine
      .call({
        name: `${name}.${method}`,
        kind: isRead ? 'read' : 'write',
        about: () => `${name}.${method}(${args.map(shown).join(', ')})`,
        apply: () => apply(method, args, message),
        answer: ({ value, note }) =>
          [value === undefined && !isRead ? 'ok' : shown(value), note].filter(Boolean).join('   '),
      })
      .finally(() => world.unanswered.delete(pending));
    return copyOf(answered.value);
  };

  return {
    applied,
    isOptional: optional,
    invoke,
    sharedKeys,
    doubleFor: (machine) => doubleOf((method, args) => invoke(machine, method, args), behind),
  };
}

/** An object whose methods all go to `call`: those of `fake` where there is one, or else any. */
export const doubleOf = (
  call: (method: string, args: unknown[]) => Promise<unknown>,
  fake?: object,
): object =>
  new Proxy(
    {},
    {
      get(_target, method) {
        if (typeof method === 'symbol' || NO_METHODS.has(method)) return undefined;
        const own: unknown = fake && Reflect.get(fake, method);
        if (fake !== undefined && typeof own !== 'function') return own;
        return (...args: unknown[]) => {
          const answer = call(method, args);
          // An injected error in a call that is not awaited must not end the process.
          answer.catch(() => undefined);
          return answer;
        };
      },
    },
  );

/** Copies arrays and plain objects, as a network does. `structuredClone` would refuse a callback and change a Buffer. */
function copyOf<Value>(value: Value, around: readonly unknown[] = []): Value {
  if (typeof value !== 'object' || value === null || around.includes(value)) return value;
  const inner = (part: unknown): unknown => copyOf(part, [...around, value]);
  if (Array.isArray(value)) return value.map(inner) as Value;
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, inner(part)])) as Value;
}

/** What the language looks for in any object that is awaited or printed. */
const NO_METHODS: ReadonlySet<string> = new Set(['then', 'toJSON', 'inspect', 'constructor']);

const ORDINALS = ['', '← second', '← third', '← fourth', '← fifth'];
