/**
 * Random schedules for a stream of `pipeline`, which claims, publishes and records a backlog in lists. If a fault repeats
 * a message, each later message must follow again. Otherwise a subscriber that overwrites rows keeps an old value.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent as log, sleep, TransientError } from 'pubsub-guarantees';
import { deliver, settle } from 'pubsub-guarantees/receive';
import { memoryClaims, memoryStreams, memoryTasks, virtualClock } from 'pubsub-guarantees/testing';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { readConfig } from '../config/index.ts';
import { runSweeps } from '../http/sweeping.ts';
import { createPipeline } from '../pipelines.ts';

const ENV = {
  GOOGLE_CLOUD_PROJECT: 'p',
  SOURCE_TOPIC: 'source',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead-letters',
  DELAY_QUEUE: 'projects/p/locations/us-west1/queues/delay',
};
const SOURCE = 'projects/p/subscriptions/source';
const NUMBERS = 120;
const SEEDS = 10;
const range = (from, to) => Array.from({ length: to - from + 1 }, (_, index) => from + index);
const never = new Promise(() => undefined);

/** `fault` is one of `crash`, `record`, `late record`, `claim` and `publish`. It strikes up to three times. */
function startWorld({ seed = 1, fault = 'none', env = {} } = {}) {
  const config = readConfig({ ...ENV, ...env }, 'pipeline');
  const [clock, random] = [virtualClock(), randomFrom(seed)];
  const [streams, claims] = [memoryStreams({ clock }), memoryClaims({ clock })];
  const requests = [];
  const calls = [];
  let faultsLeft = 3;
  const strikes = (kind, oneIn) => fault === kind && random.upTo(oneIn) === 0 && faultsLeft-- > 0;
  const unavailable = () => new TransientError('STORE_UNAVAILABLE', 'The outcome is unknown.');

  async function startInstance() {
    let isDead = false;
    let failsRecordsUntil = 0;
    const remote =
      (name, call) =>
      async (...args) => {
        await sleep(clock, 5 + random.upTo(20));
        if (isDead) return never;
        calls.push(name);
        const result = await call(...args);
        isDead ||= strikes('crash', name === 'stream' ? 60 : 8);
        return isDead ? never : result;
      };
    const publishBatch = remote('publish', async (messages) => {
      requests.push(messages);
      if (strikes('publish', 4)) throw new TransientError('PUBLISH_TIMEOUT', 'The outcome is unknown.');
      return messages.map(() => 'id');
    });
    const claiming = (claim) =>
      remote('claim', async (request) => {
        const answer = await claim(request);
        if (strikes('claim', 4)) throw unavailable();
        return answer;
      });
    const recording = (complete) =>
      remote('record', async (held) => {
        if (strikes('record', 4) || strikes('late record', 4)) failsRecordsUntil = clock.monotonic() + 60_000;
        if (clock.monotonic() >= failsRecordsUntil) return complete(held);
        if (fault === 'late record')
          void sleep(clock, 60_000 + random.upTo(60_000)).then(() => complete(held));
        throw unavailable();
      });
    const pipeline = await createPipeline(config, {
      clock,
      log,
      streams: {
        ...streams,
        ...Object.fromEntries(
          ['read', 'held', 'commit', 'transact'].map((name) => [name, remote('stream', streams[name])]),
        ),
      },
      claims: {
        claim: claiming(claims.claim),
        renew: remote('renew', claims.renew),
        release: remote('release', claims.release),
        complete: recording(claims.complete),
        lists: { claim: claiming(claims.lists.claim), complete: recording(claims.lists.complete) },
      },
      publisher: { publishBatch, publish: async (message) => (await publishBatch([message])).join() },
      tasks: memoryTasks({ clock }),
      subscriptionWindows: async () => undefined,
    });
    return { ...pipeline, isAlive: () => !isDead };
  }
  const started = Promise.all(range(1, 6).map(startInstance));
  async function pickInstance() {
    const alive = (await started).filter(({ isAlive }) => isAlive()).slice(0, 1 + (seed % 3));
    return alive[random.upTo(alive.length)];
  }
  async function push(id, number, { event = number, data = `event ${event}`, key = 'k', ageMs = 0 } = {}) {
    const message = {
      id,
      data: Buffer.from(data),
      attributes: { dedupId: `id-${event}`, sequenceKey: key, sequence: String(number) },
      publishTime: new Date(clock.now() - ageMs),
      subscription: SOURCE,
    };
    const options = { consumer: config.consumer, clock, log, handlerTimeout: config.timeout };
    for (;;) {
      const reply = deliver((await pickInstance()).handler, message, options).then(settle);
      if ((await Promise.race([reply, sleep(clock, 90_000)])) === 'ack') return;
      await sleep(clock, 10_000);
    }
  }
  const stateOf = (key = 'k') => streams.stateOf({ consumer: config.consumer, source: SOURCE, key });
  async function sweepUntil(isDone) {
    for (let second = 0; second < 3_600 && !isDone(); second += 5) {
      await clock.advance(5_000);
      void runSweeps((await pickInstance()).sweeps, config, clock, log).catch(() => undefined);
    }
    assert.ok(isDone(), `seed ${seed}: the stream must finish`);
  }
  const forwarded = () => requests.flat().filter(({ topic }) => topic.endsWith('out'));
  const numbers = () => forwarded().map(({ attributes }) => Number(attributes.sequence));
  return { clock, random, calls, requests, push, stateOf, sweepUntil, forwarded, numbers };
}

/** A tenth of the numbers are copies of a recent message, and a tenth are published twice under one number. */
async function runSchedule(seed, fault) {
  const { clock, random, push, stateOf, sweepUntil, forwarded } = startWorld({ seed, fault });
  const originals = [];
  for (const number of range(1, NUMBERS)) {
    const event = (random.upTo(10) === 0 && originals.at(-1 - random.upTo(8))) || number;
    if (event === number) originals.push(number);
    for (const prefix of random.upTo(10) === 0 ? 'ab' : 'a')
      void sleep(clock, number * 3 + random.upTo(100)).then(() =>
        push(`${prefix}${number}`, number, { event }),
      );
  }
  await sweepUntil(() => stateOf()?.last === NUMBERS);
  return { originals, attributes: forwarded().map(({ attributes }) => attributes) };
}

test('without a fault, pipeline forwards each dedupId once, under its lowest number', async () => {
  for (const seed of range(1, 6)) {
    const { originals, attributes } = await runSchedule(seed, 'none');
    assert.deepEqual(
      attributes.map(({ sequence }) => Number(sequence)),
      originals,
      `seed ${seed}`,
    );
  }
});

for (const fault of ['crash', 'record', 'late record', 'claim', 'publish'])
  test(`after a fault of the kind "${fault}", pipeline repeats at most 50 messages, with their successors`, async () => {
    let repeats = 0;
    for (const seed of range(1, SEEDS)) {
      const { originals, attributes } = await runSchedule(seed, fault);
      let [position, token] = [-1, 0n];
      for (const { sequence, dedupId, fencingToken } of attributes) {
        const next = originals.indexOf(Number(sequence));
        assert.ok(next >= 0, `seed ${seed}: the copy ${sequence} must be dropped`);
        assert.ok(next <= position + 1, `seed ${seed}: ${sequence} must not follow ${originals[position]}`);
        assert.ok(next > position - 50, `seed ${seed}: at most 50 messages may repeat`);
        assert.ok(BigInt(fencingToken) >= token, `seed ${seed}: the fencing token must not fall`);
        assert.equal(dedupId, `id-${sequence}`);
        [position, token] = [next, BigInt(fencingToken)];
      }
      assert.equal(position, originals.length - 1, `seed ${seed}: the last message must come last`);
      repeats += attributes.length - originals.length;
    }
    assert.equal(repeats > 0, fault !== 'claim');
  });

/** Holds the numbers from 2 on, and then delivers number 1. */
async function drain(world, count, messageOf = () => ({})) {
  const push = (number) => world.push(`m${number}`, number, messageOf(number));
  await world.clock.until(Promise.all(range(2, count).map(push)));
  await world.clock.until(push(1));
}

test('100 waiting messages share two calls each for their claims, publishes and records', async () => {
  const world = startWorld({ seed: 3 });
  await drain(world, 100);
  assert.deepEqual(world.numbers(), range(1, 100));
  const calls = world.calls.filter((name) => name !== 'stream');
  assert.deepEqual(calls, ['claim', 'publish', 'record', 'claim', 'publish', 'record']);
});

test("a conflict within a list blocks the stream at its own number, and names both messages' IDs", async () => {
  const world = startWorld({ seed: 3 });
  await drain(world, 6, (number) => (number === 4 ? { event: 2, data: 'other' } : {}));
  assert.deepEqual(world.numbers(), [1, 2, 3]);
  assert.equal(world.stateOf().blocked.code, 'DEDUP_CONFLICT');
  assert.match(world.stateOf().blocked.text, /^Message m4 reuses the dedupId \S+ of message m2,/);
});

test('two streams with the same dedupIds in opposite order forward each of them once', async () => {
  const world = startWorld({ seed: 3 });
  for (const number of range(1, 20)) {
    void world.push(`a${number}`, number);
    void world.push(`b${number}`, number, { key: 'other', event: 21 - number });
  }
  await world.sweepUntil(() => world.stateOf()?.last === 20 && world.stateOf('other')?.last === 20);
  const ids = world.forwarded().map(({ attributes }) => Number(attributes.dedupId.slice('id-'.length)));
  assert.deepEqual(
    ids.toSorted((left, right) => left - right),
    range(1, 20),
  );
});

const EXPIRING = {
  EXPIRE_AFTER: '1h',
  RETURN_TOPIC: 'returns',
  RETURN_SUBSCRIPTION: 'returns',
  SOURCE_SUBSCRIPTION: 'source',
};

test('an expired message of a backlog is dead-lettered in its turn', async () => {
  const world = startWorld({ seed: 3, env: EXPIRING });
  await drain(world, 5, (number) => ({ ageMs: number === 3 ? 7_200_000 : 0 }));
  assert.deepEqual(
    world.requests.flat().map(({ topic, attributes }) => `${topic.split('/').at(-1)} ${attributes.sequence}`),
    ['out 1', 'out 2', 'dead-letters 3', 'out 4', 'out 5'],
  );
});

test('an old number does not repeat alone if its successors expire before the rerun', async () => {
  for (const seed of range(1, SEEDS)) {
    const world = startWorld({ seed, fault: 'publish', env: EXPIRING });
    for (const number of range(2, 5)) void world.push(`a${number}`, number, { ageMs: 3_598_000 });
    await world.clock.advance(1_000);
    void world.push('a1', 1);
    await world.sweepUntil(() => world.stateOf()?.last === 5);
    assert.equal(world.numbers().at(-1), Math.max(...world.numbers()), `seed ${seed}`);
  }
});
