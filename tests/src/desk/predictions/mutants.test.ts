/** Each mutant changes the verdict of a consumer's classifier. Desk must follow, because it has no copy of that decision. */
import assert from 'node:assert/strict';
import { registerHooks } from 'node:module';
import { test } from 'node:test';
import fc from 'fast-check';
import { RECORDED_SEED } from '../../engine/catch-mutants.ts';
import { CONSUMERS, historiesOf } from './cases.ts';

/** `mutate` is the source of an expression, which can read the classifier's `verdict`. */
const MUTANTS = [
  {
    name: 'a stream that drops a conflict as a copy',
    consumer: 'fifo',
    file: 'order/plan/classify-arrival.ts',
    classifier: 'classifyArrival',
    mutate: "verdict === 'conflict' ? 'copy' : verdict",
  },
  {
    name: 'deduplication that ignores the data',
    consumer: 'dedup',
    file: 'dedup/classify-repeat.ts',
    classifier: 'classifyRepeat',
    mutate: "'duplicate'",
  },
  {
    name: 'a ledger that applies an older schedule',
    consumer: 'subscriber with later',
    file: 'schedules/decide.ts',
    classifier: 'classifyChange',
    mutate: "verdict === 'stale' ? 'applies' : verdict",
  },
  {
    name: 'a version check that starts an older version',
    consumer: 'subscriber with latest',
    file: 'policies/latest/claims.ts',
    classifier: 'classifyVersion',
    mutate: "verdict.kind === 'stale' ? { kind: 'starts' } : verdict",
  },
];

const mutated = new Set<string>();
Object.assign(globalThis, { mutatedClassifiers: mutated });
// A function declaration can be reassigned, and every importer then calls the new function.
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const mutant = MUTANTS.find(({ file }) => url === import.meta.resolve(`#shared/${file}`));
    if (mutant === undefined) return loaded;
    const { classifier, mutate } = mutant;
    const source = `${Buffer.from(loaded.source as Uint8Array).toString()}
      const original = ${classifier};
      ${classifier} = (...args) => {
        const verdict = original(...args);
        return mutatedClassifiers.has('${classifier}') ? (${mutate}) : verdict;
      };`;
    return { ...loaded, source };
  },
});
const { isRight, player } = await import('./play.ts');

for (const { name, classifier, consumer: consumerName } of MUTANTS) {
  test(`the mutant "${name}" changes both the consumer and Desk's prediction`, async () => {
    const consumer = CONSUMERS.find((each) => each.name === consumerName);
    assert.ok(consumer);
    const play = player(consumer);
    for (const history of fc.sample(historiesOf(consumer), { seed: RECORDED_SEED, numRuns: 40 })) {
      const original = await play(history);
      mutated.add(classifier);
      const mutant = await play(history).finally(() => mutated.clear());
      if (mutant.result === original.result) continue;
      assert.notEqual(mutant.prediction, original.prediction);
      assert.ok(isRight(mutant), JSON.stringify(mutant));
      return;
    }
    assert.fail('the mutant must change the result of a retry');
  });
}
