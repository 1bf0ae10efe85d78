/** Plants each fault in a single function and in `pipeline`, and expects the demo to report it for that function. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LANES } from '../lanes.ts';
import { type FaultPlan, runBrokenDemo } from './fixture.ts';
import type { Fault } from './stages.ts';

/** The pattern of the report's line for each fault. NAME stands for the function. */
const SYMPTOMS: Readonly<Record<Fault, string>> = {
  leaksEveryDuplicate: 'duplicate: NAME forwarded a dedupId',
  leaksEveryThirdDuplicate: 'duplicate: NAME forwarded a (dedupId|message ID)',
  ignoresMessageIds: 'duplicate: NAME forwarded a message ID',
  forgetsOnRestart: 'duplicate: NAME forwarded a dedupId',
  isSlowAndIgnoresDelays: 'early: NAME forwarded a message that is due next week',
  ignoresCancellations: 'unexpected: NAME forwarded a canceled message',
  doesNotSort: 'out of order: NAME-in .* arrived when number',
  omitsOrderingKeys: 'out of order: NAME-in .* has no ordering key',
  losesMessages: 'lost: NAME-in .* not delivered',
  deadLettersEverything: 'lost: NAME-in .* not delivered',
};

/**
 * Two faults share a function only if neither causes or hides the other's symptom. So `pipeline` needs one run for each
 * of the four deduplication faults, and one in which it forwards nothing.
 */
const PLANS: readonly FaultPlan[] = [
  { fifo: ['omitsOrderingKeys'], pipeline: ['deadLettersEverything'] },
  {
    dedup: ['forgetsOnRestart', 'losesMessages'],
    pipeline: ['forgetsOnRestart', 'losesMessages', 'omitsOrderingKeys'],
  },
  {
    dedup: ['ignoresMessageIds'],
    delay: ['isSlowAndIgnoresDelays'],
    pipeline: ['ignoresMessageIds', 'isSlowAndIgnoresDelays'],
  },
  {
    dedup: ['leaksEveryDuplicate'],
    fifo: ['deadLettersEverything'],
    pipeline: ['leaksEveryDuplicate', 'doesNotSort'],
  },
  {
    dedup: ['leaksEveryThirdDuplicate'],
    delay: ['ignoresCancellations'],
    fifo: ['doesNotSort'],
    pipeline: ['leaksEveryThirdDuplicate', 'ignoresCancellations'],
  },
];

test('the plans plant every fault in a single function and in pipeline', () => {
  const faults = new Set(Object.keys(SYMPTOMS));
  assert.deepEqual(
    new Set(PLANS.flatMap(({ dedup = [], delay = [], fifo = [] }) => [...dedup, ...delay, ...fifo])),
    faults,
  );
  assert.deepEqual(new Set(PLANS.flatMap(({ pipeline = [] }) => pipeline)), faults);
});

// Three of the runs are idle for two minutes while they wait for lost messages.
describe('the demo', { concurrency: 3 }, () => {
  for (const plan of PLANS) {
    test(`reports each fault of ${JSON.stringify(plan)}`, async () => {
      const report = await runBrokenDemo(plan);
      if (plan.pipeline?.includes('deadLettersEverything')) {
        assert.match(report, /not checked: pipeline did not forward the test message/);
      }
      for (const { name } of LANES) {
        const faults = plan[name] ?? [];
        for (const fault of faults) assert.match(report, new RegExp(SYMPTOMS[fault].replace('NAME', name)));
        if (faults.length === 0) assert.doesNotMatch(report, new RegExp(`^  [a-z ]+: ${name}`, 'm'));
      }
    });
  }
});
