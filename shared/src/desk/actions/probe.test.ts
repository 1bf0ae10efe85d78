import assert from 'node:assert/strict';
import { test } from 'node:test';
import { guarded } from '../../guarded.ts';
import { debounce } from '../../policies/debounce.ts';
import { select } from '../../policies/select.ts';
import { forward } from '../../publish/forward.ts';
import { memoryTasks } from '../../tasks/memory.ts';
import { type DeskWorld, deskWorld, EDITOR, topicOf } from '../../fixtures/desk-world.ts';
import { newProbe } from '../dead-letters/probe-message.ts';
import type { Diagnosis } from '../diagnosis/doctor.ts';
import { perform } from '../perform.ts';

async function probe({ desk, clock }: DeskWorld, consumer: string): Promise<string> {
  const { result, exitCode } = await clock.until(perform(desk, EDITOR, 'doctor probe', { consumer }));
  const [{ status, text } = assert.fail()] = (result as Diagnosis).findings;
  return `${exitCode} ${status} ${text}`;
}

function serveWithoutLedger({ subscribers, desk: { publisher } }: DeskWorld, consumer: string): void {
  const handler = guarded(forward(topicOf('out')), { publisher, deadLetterTopic: topicOf('dead') });
  subscribers.set(topicOf(`${consumer}-return`), [consumer, handler]);
}

test('"doctor probe" succeeds without forwarding its test message or leaving a dead letter or schedule', async () => {
  const world = deskWorld();
  serveWithoutLedger(world, 'plain');
  assert.match(await probe(world, 'shop'), /^0 ok .*ledger/);
  assert.match(await probe(world, 'plain'), /^0 ok .*dead-letter topic/);
  assert.deepEqual(
    world.published.map(({ topic }) => topic),
    ['shop-return', 'plain-return', 'dead'].map(topicOf),
  );
  const { schedules } = await world.ask<{ schedules: unknown[] }>('schedules list');
  assert.deepEqual([world.effects, await world.list(), schedules], [[], [], []]);
});

test('a function with debounce passes the probe without forwarding it', async () => {
  const world = deskWorld();
  const { desk, clock } = world;
  const { ledger } = desk.storesOf(desk.description.functions[0]!);
  const options = {
    key: 'body:/id',
    wait: '1s',
    maxWait: '1s',
    topic: topicOf('out'),
    ledger,
    clock,
  } as const;
  const handler = guarded(forward(topicOf('out')), {
    publisher: desk.publisher,
    deadLetterTopic: topicOf('dead'),
    returnSubscription: 'projects/p/subscriptions/shop-return',
    debounce: debounce(memoryTasks({ clock }), options),
  });
  world.subscribers.set(topicOf('shop-return'), ['shop', handler]);
  assert.match(await probe(world, 'shop'), /^0 ok .*dead-letter topic/);
  assert.deepEqual(
    world.published.map(({ topic }) => topic),
    ['shop-return', 'dead'].map(topicOf),
  );
  assert.deepEqual(await world.list(), []);
});

test('a function passes the probe although its selectors find no value in it', async () => {
  for (const selectors of [{ dedupId: 'body:/id' }, { sequenceKey: 'value:all' }])
    assert.match(await probe(deskWorld({ select: select(selectors) }), 'shop'), /^0 ok /);
});

test('a probe fails if the function is down or misconfigured, or dead letters are not stored', async () => {
  const world = deskWorld();
  world.subscribers.delete(topicOf('shop-return'));
  assert.match(await probe(world, 'shop'), /^1 fail .*did not handle the probe within 30 s/);
  serveWithoutLedger(world, 'shop');
  assert.match(await probe(world, 'shop'), /^1 fail .*SCHEDULE_KEY_UNSUPPORTED/);
  serveWithoutLedger(world, 'plain');
  world.subscribers.delete(topicOf('dead'));
  assert.match(await probe(world, 'plain'), /^1 fail .*did not handle/);
});

test('doctor probe skips a function without a return topic and exits with 1', async () => {
  const world = deskWorld();
  Object.assign(world.desk.description.functions[0]!, { returnTopic: undefined });
  assert.match(await probe(world, 'shop'), /^1 skipped /);
  assert.deepEqual(world.published, []);
});

test('a dead letter with data is stored even if it has the attributes of a probe', async () => {
  const world = deskWorld();
  await world.publish('dead', 'an order', newProbe('-').message.attributes);
  assert.equal((await world.list()).length, 1);
});
