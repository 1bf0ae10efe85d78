/** Checks which programs of the recorded plans get glibc's mmap threshold. gcloud.test.ts compares the script with them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at, text } from './facts/values.ts';
import { environmentOf } from './planned-functions.ts';
import { KEPT, readPlan } from './plans.ts';

const plans = await Promise.all(KEPT.map(readPlan));

test("every planned program has the mmap threshold, unless it runs the user's code", () => {
  const thresholds = plans
    .flatMap(({ resources }) => resources)
    .filter(({ type }) => /_(function|v2_service|app_version)$/.test(type))
    .filter((program) => !('PUBSUB_GUARANTEES_STUB' in environmentOf(program)))
    .map((program) => {
      const { type, values } = program;
      const name = type.includes('app_engine')
        ? 'App Engine'
        : (at(values, 'build_config', 'entry_point') ?? values['name']);
      return `${text(name)}: ${environmentOf(program)['MALLOC_MMAP_THRESHOLD_'] ?? 'unset'}`;
    });
  assert.deepEqual([...new Set(thresholds)].toSorted(), [
    'App Engine: 131072',
    'dead-letters: 131072',
    'dedup: 131072',
    'delay: 131072',
    'desk-operate: 131072',
    'desk-view: 131072',
    'fifo: 131072',
    'pipeline: 131072',
    'republisher: 131072',
    'saga: unset',
  ]);
});

test("Desk's description omits the mmap threshold", () => {
  const descriptions = JSON.stringify(plans.map(({ description }) => description));
  assert.match(descriptions, /ALLOWED_TOPICS/);
  assert.doesNotMatch(descriptions, /MALLOC_/);
});
