import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TransientError } from '../core/errors.ts';
import { retry } from '../core/outcome.ts';
import { checkJobs, type Job } from './job.ts';
import { outcomeToEnding, type JobOutcome } from './outcome.ts';

const end = (outcome: JobOutcome) =>
  outcomeToEnding(outcome, { attempt: 1 } as Job, { minMs: 1_000, maxMs: 9_000 }, 0.5);
const asking = (retryAfterMs: number) => new TransientError('RATE', 'later', { retryAfterMs });

test("a job whose handler requests an invalid retry delay is retried with its role's backoff", () => {
  const error = new TransientError('RATE', 'later');
  for (const odd of [retry(error, '1.5s'), retry(asking(NaN)), retry(asking(Infinity)), retry(asking(-1))])
    assert.deepEqual(end(odd), end(retry(error)));
  assert.partialDeepStrictEqual(end(retry(asking(20.5))), { ending: { delayMs: 21 } });
});

test('checkJobs rejects an invalid delay and a payload that is an unawaited promise', () => {
  for (const odd of [{ after: '1.5h' }, { payload: Promise.resolve(1) as never }] as const)
    assert.throws(() => checkJobs([{ role: 'r', kind: 'k', payload: 1, ...odd }]), { code: 'INVALID_JOB' });
});
