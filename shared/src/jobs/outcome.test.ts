import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TransientError } from '../core/errors.ts';
import { retry } from '../core/outcome.ts';
import { checkJobs, type Job } from './job.ts';
import { outcomeOfRun, outcomeToEnding, type JobOutcome } from './outcome.ts';

const end = (outcome: JobOutcome) =>
  outcomeToEnding(outcome, { attempt: 1 } as Job, { minMs: 1_000, maxMs: 9_000 }, 0.5);
const asking = (retryAfterMs: number) => new TransientError('RATE', 'later', { retryAfterMs });

test("a job whose handler requests an invalid retry delay is retried with its role's backoff", () => {
  const error = new TransientError('RATE', 'later');
  for (const odd of [retry(error, `${NaN}s`), retry(error, '-1s'), retry(asking(NaN)), retry(asking(-1))])
    assert.deepEqual(end(odd), end(retry(error)));
  assert.partialDeepStrictEqual(end(retry(error, '1.5s')), { ending: { delayMs: 1_500 } });
  assert.partialDeepStrictEqual(end(retry(asking(20.5))), { ending: { delayMs: 21 } });
});

test('checkJobs rejects an invalid delay and a payload that is an unawaited promise', () => {
  for (const odd of [{ after: `${NaN}h` }, { payload: Promise.resolve(1) as never }] as const)
    assert.throws(() => checkJobs([{ role: 'r', kind: 'k', payload: 1, ...odd }]), { code: 'INVALID_JOB' });
});

test('a job accepts a computed delay or a printed time', () => {
  const check = (fields: object) => checkJobs([{ role: 'r', kind: 'k', payload: 1, ...fields }])[0];
  const delays = ['1.5h', '0.1ms', '-3s', 'PT5M'].map((after) => check({ after })?.delayMs);
  assert.deepEqual(delays, [5_400_000, 1, 0, 300_000]);
  assert.equal(check({ at: '2030-01-01 01:00:00+01:00' })?.atMs, Date.UTC(2030, 0));
  assert.throws(() => check({ at: '2030-01-01 01:00:00' }), { code: 'INVALID_JOB' });
  assert.partialDeepStrictEqual(end(retry(asking(1), '599.5s')), { ending: { delayMs: 599_500 } });
});

test('a job whose handler returns an unclear delay is dead', async () => {
  const conclusion = end(await outcomeOfRun(async () => retry(new Error('busy'), 30 as never)));
  assert.partialDeepStrictEqual(conclusion, { ending: { kind: 'dead', error: { code: 'NO_OUTCOME' } } });
});
