/** Tests histories of `debounce` with `latest` that are too long for histories.test.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deploy } from './deployment.ts';
import { applyEvent, dueEvent } from './events.ts';
import { State } from './state.ts';

function start(consumer) {
  const deployment = deploy(consumer);
  let state = new State();
  const play = async (...events) => {
    for (const event of events) state = (await applyEvent(deployment, state, event)) ?? assert.fail(event);
  };
  return {
    play,
    publish: (name, v) =>
      state.publish(name, { data: Buffer.from(name), attributes: { k: 'k', v, dedupId: name } }),
    /** Desk's retry with a fresh age adds these attributes. */
    resend: (name) => {
      const { data, attributes, publishTime } = state.messages[name];
      const time = publishTime.toISOString();
      const added = { originPublishTime: time, debounceTime: time, resentAs: 'arrival' };
      state.acknowledge(name);
      state.publish(`${name}D`, { data, attributes: { ...attributes, ...added } }, 'return');
    },
    finish: async () => {
      for (let events = 0; events < 20 && dueEvent(state); events += 1) await play(dueEvent(state));
      return state.runs;
    },
  };
}

for (const [consumer, version] of [
  ['debounce+latest', '2'],
  ['debounce+lastPublished', '1'],
]) {
  test(`under ${consumer}, the newer of two redriven dead letters runs`, async () => {
    const { publish, play, finish } = start(consumer);
    publish('a', '1');
    await play('arrive a', 'timer', 'arrive a> dead');
    publish('b', version);
    await play('arrive b', 'timer', 'arrive b> dead', 'redrive a>', 'redrive b>');
    assert.deepEqual(await finish(), ['b']);
  });
}

test("the retry of a publisher's late copy does not replace a waiting change", async () => {
  const { publish, play, resend, finish } = start('debounce+lastPublished');
  for (const name of 'ab') publish(name, '5');
  await play('arrive a', 'arrive b', 'copy a');
  resend('aC');
  assert.deepEqual(await finish(), ['b']);
});

test("the retry of a publisher's late copy does not replace a change that was moved past an old version", async () => {
  const { publish, play, resend, finish } = start('debounce+lastPublished');
  publish('a', '5');
  await finish();
  publish('b', '5');
  await play('copy a');
  publish('old', '4');
  await play('arrive old', 'arrive b');
  resend('aC');
  assert.deepEqual(await finish(), ['a', 'b']);
});

test('the retry of a copy does not replace a tied change that arrives for the first time', async () => {
  const { publish, play, finish } = start('debounce+lastPublished');
  for (const name of 'ab') publish(name, '5');
  await play('arrive a', 'copy a', 'move', 'arrive aC', 'timer', 'giveUp a>', 'redrive a>');
  assert.deepEqual(await finish(), ['b']);
});

test("the retry of a publisher's late copy does not replace a redriven change that was moved past another message", async () => {
  const { publish, play, resend, finish } = start('debounce+lastPublished');
  publish('a', '5');
  await finish();
  publish('b', '5');
  await play('copy a');
  publish('old', '4');
  // Only the position shows that `b` was moved past `old`, and not past the copy.
  await play('arrive old', 'arrive b', 'timer', 'arrive b> dead', 'redrive b>', 'arrive b>R');
  resend('aC');
  assert.deepEqual(await finish(), ['a', 'b']);
});
