import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manualClock } from '../time/manual-clock.ts';
import { handleFaultRequest, createFaults, type Faults } from './index.ts';

const ask = async (faults: Faults, method: string, path: string, body = '', query = '') => {
  const answer = await handleFaultRequest(faults, method, path, query, Buffer.from(body));
  assert.ok(answer);
  return answer as { status: number; body: Record<string, unknown> };
};

test('the control API sets, reports and clears a fault plan and its log', async () => {
  const faults = createFaults();
  const detach = faults.attach('pubsub', {
    clock: manualClock(5_000),
    restart: async () => {},
    up: async () => {},
  });
  const plan = {
    seed: 3,
    rules: [{ service: 'pubsub', method: 'Pull', nth: [1, 2], action: { type: 'fail' } }],
  };
  assert.equal((await ask(faults, 'POST', '/faults', JSON.stringify(plan))).status, 200);
  for (let n = 0; n < 3; n += 1) faults.decide('pubsub', 'Pull', 's');
  assert.deepEqual(await ask(faults, 'GET', '/faults'), {
    status: 200,
    body: { seed: 3, rules: [{ ...plan.rules[0], resource: '*', fired: 2 }], recorded: 2, dropped: 0 },
  });
  const record = { timeMs: 5_000, service: 'pubsub', method: 'Pull', resource: 's', rule: 0, action: 'fail' };
  const [first, second] = [1, 2].map((n) => ({ sequence: n, ...record, n }));
  const log = (query: string) => ask(faults, 'GET', '/log', '', query);
  assert.deepEqual((await log('')).body, { records: [first, second], left: 0, dropped: 0 });
  assert.deepEqual((await log('limit=1')).body, { records: [first], left: 1, dropped: 0 });
  assert.deepEqual((await log('after=1&service=pubsub&method=Pull')).body['records'], [second]);
  assert.deepEqual((await log('service=tasks')).body['records'], []);
  assert.deepEqual((await ask(faults, 'DELETE', '/faults')).body, {
    seed: 0,
    rules: [],
    recorded: 0,
    dropped: 0,
  });
  assert.deepEqual((await log('')).body['records'], []);
  detach();
});

test('POST /faults/restart restarts a service immediately and logs it', async () => {
  const faults = createFaults();
  const seen: object[] = [];
  faults.attach('tasks', {
    clock: manualClock(0),
    restart: async (spec) => void seen.push(spec),
    up: async () => {},
  });
  const answer = await ask(
    faults,
    'POST',
    '/faults/restart',
    '{"service":"tasks","state":"lost","downMs":5}',
  );
  assert.deepEqual(answer, { status: 200, body: { service: 'tasks', state: 'lost', downMs: 5 } });
  assert.deepEqual(seen, [{ state: 'lost', downMs: 5 }]);
  assert.deepEqual(faults.log(), [
    {
      sequence: 1,
      timeMs: 0,
      service: 'tasks',
      method: 'restart',
      resource: '',
      n: 0,
      rule: null,
      action: 'restart',
    },
  ]);
});

test('the fault routes return a one-line error for invalid requests and ignore other paths', async () => {
  const faults = createFaults();
  const wrong: readonly (readonly [string, string, string, string, number, string])[] = [
    [
      'POST',
      '/faults',
      '{',
      '',
      400,
      'the body:1: not JSON (column 2: the text ends before the value is complete)',
    ],
    [
      'POST',
      '/faults',
      '{"rules":[{}]}',
      '',
      400,
      'rules[0].service is missing. Expected: pubsub, firestore, tasks.',
    ],
    ['POST', '/faults/restart', '{}', '', 400, 'service is missing. Expected: pubsub, firestore, tasks.'],
    ['POST', '/faults/restart', '{"service":"tasks"}', '', 400, 'state is missing. Expected: kept, lost.'],
    [
      'POST',
      '/faults/restart',
      '{"service":"tasks","state":"kept"}',
      '',
      400,
      'service is "tasks", which this stack does not run.',
    ],
    ['GET', '/log', '', 'limit=0', 400, 'limit is 0. Expected: an integer from 1 to 100000.'],
    ['GET', '/log', '', 'after=x', 400, 'after is "x". Expected: an integer from 0 to 9007199254740991.'],
    ['GET', '/log', '', 'service=x', 400, 'service is "x". Expected: pubsub, firestore, tasks.'],
    [
      'GET',
      '/log',
      '',
      'resource=x',
      400,
      'resource is an unknown field. Expected: service, method, after, limit.',
    ],
    ['PUT', '/faults', '', '', 405, '/faults does not support PUT. Expected: GET, POST, DELETE.'],
    ['GET', '/faults/restart', '', '', 405, '/faults/restart does not support GET. Expected: POST.'],
    ['POST', '/log', '', '', 405, '/log does not support POST. Expected: GET.'],
  ];
  for (const [method, path, body, query, status, error] of wrong) {
    assert.deepEqual(await ask(faults, method, path, body, query), { status, body: { error } });
  }
  assert.equal(handleFaultRequest(faults, 'GET', '/state', '', Buffer.alloc(0)), undefined);
});
