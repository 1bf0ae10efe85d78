/** A short chaos run with every kind of fault. `npm run chaos` starts the long run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasMongod } from '../support/mongodb-server.ts';
import { postgresBinaries } from '../support/postgres-server.ts';
import { type Evidence, judge } from './checks.ts';
import { runChaos } from './run.ts';

const skip = (postgresBinaries().length === 0 || !hasMongod()) && 'needs postgres and mongod';
const failedChecks = (evidence: Evidence) =>
  Object.entries(judge(evidence)).filter(([, violations]) => violations.length > 0);

test('jobs, the outbox and sagas keep their guarantees in a short chaos run', {
  skip,
  timeout: 600_000,
}, async (t) => {
  // `recoveryMs` is only an upper limit. It is generous, so that a busy machine does not fail the test.
  const options = { durationMs: 8_000, seed: 1, leaseMs: 4_000, recoveryMs: 300_000, verbose: false };
  const { evidence } = await runChaos(options, t.signal);
  assert.deepEqual(failedChecks(evidence), []);

  const { postgres, mongodb, messages, sagas } = evidence;
  const damage: Record<keyof ReturnType<typeof judge>, Partial<Evidence>> = {
    'nothing lost': { mongodb: { ...mongodb, effects: mongodb.effects.slice(1) } },
    'no effect twice': { postgres: { ...postgres, effects: [...postgres.effects, 1] } },
    'outbox order per key': { messages: messages.map((one) => ({ ...one, sequence: one.sequence + 1 })) },
    'every saga ended': { sagas: sagas.map((saga) => ({ ...saga, state: 'running' })) },
    'saga effects all or nothing': { sagas: sagas.map((saga) => ({ ...saga, actions: 'reserve' })) },
    'no job dead': { postgres: { ...postgres, dead: [{ id: '1', reason: 'CRASHED', lapses: [] }] } },
    'every job finished': { mongodb: { ...mongodb, unfinished: 1 } },
    'no process crashed': { exits: ['a worker ended with 1'] },
    connections: { postgres: { ...postgres, connections: evidence.baseline.postgres + 1 } },
  };
  for (const [check, change] of Object.entries(damage))
    assert.deepEqual(
      failedChecks({ ...evidence, ...change }).map(([name]) => name),
      [check],
    );
});
