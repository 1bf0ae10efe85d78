/** Checks progress and wrappers. The gate has the subscribers with one stage, and those with a throttle or a version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ATTRIBUTE, omitAttributes } from '#shared/core/attributes.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { findCatches, RECORDED_SEED, reportCatches } from '../engine/catch-mutants.ts';
import { generateCases } from './cases.ts';
import { describeFailure, type Mutation, PROPERTIES, seedsOf } from './properties.ts';

Error.stackTraceLimit = 0;

const CASES = byDepth(/^subscriber\((\w+|once later|debounce latest|\w+ throttle|throttle \w+)\)$/, /./);
const { accepted } = generateCases((name) => CASES.test(name));

const forgetsSlots: Mutation = {
  clients: ({ ledger, ...instance }) => ({
    ...instance,
    ledger: {
      ...ledger,
      change: (id, rule) =>
        ledger.change(id, (entry, nowMs) => rule(entry && { ...entry, throttleSlots: [] }, nowMs)),
    },
  }),
};
const forgetsDeliveries: Mutation = { received: (message) => ({ ...message, deliveryAttempt: 1 }) };
const forgetsChain: Mutation = {
  received: (message) => ({
    ...message,
    attributes: omitAttributes(message.attributes, [ATTRIBUTE.retryChain]),
  }),
};
/** A middleware that is applied only during a delivery declares its rules too late. */
const hidesRules: Mutation = {
  wrapper: (middleware, stage) =>
    stage === 'latest' ? (next) => (message, context) => middleware(next)(message, context) : middleware,
};

const MUTANTS = (
  [
    ['each burst takes a new slot', 'steady', 'throttle debounce', forgetsSlots],
    ['a wait for a slot erases the failed deliveries', 'failing', 'throttle', forgetsDeliveries],
    ['a wait for a claim erases the crashes and timeouts', 'failing', 'once later', forgetsDeliveries],
    ['each copy of a return names its own task', 'copies', 'later', forgetsChain],
    ['a wrapper hides the versions from debounce', 'wrappers', 'debounce latest', hidesRules],
  ] as const
).map(([name, property, options, mutation]) => {
  const chosen = accepted.find((each) => each.name === `subscriber(${options})`)!;
  return { name, chosen, mutation, property: PROPERTIES.find((each) => each.name === property)! };
});

const RUNS = { numRuns: 20, caughtBy: [1, 2, 8, 1, 1] };
const found = await findCatches(MUTANTS, RUNS, async ({ chosen, mutation, property }, numRuns) => {
  const seed = seedsOf(chosen, { seed: RECORDED_SEED, numRuns }).at(-1)!;
  assert.deepEqual((await property.player(chosen)(seed)).violations, []);
  return (await property.player(chosen, mutation)(seed)).violations.length > 0;
});

// The simulations run before the first `test()`, after which node:test tracks every promise.
const results = new Map<string, readonly string[]>();
for (const property of PROPERTIES.filter(({ name }) => name !== 'safety')) {
  const failures: string[] = [];
  for (const chosen of accepted.filter(property.appliesTo)) {
    const [seed = 0] = seedsOf(chosen, { seed: SEED, numRuns: 1 });
    const played = await property.player(chosen)(seed);
    if (played.violations.length > 0) failures.push(describeFailure(chosen, seed, played, property.name));
  }
  results.set(property.name, failures);
}

reportCatches(MUTANTS, RUNS, found);
for (const [name, failures] of results)
  test(`every case has the property "${name}"`, () => assert.equal(failures.join('\n\n'), ''));
