/** Tests the prediction for a message whose number is too old for its stream's recent hashes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskWorld } from '../../fixtures/desk-world.ts';
import { predictResend } from './resend.ts';

test('an old ordered message is predicted as a duplicate only if it has a receipt', async () => {
  const world = deskWorld();
  const attributesOf = (number: number) => ({
    sequenceKey: 'k',
    sequence: String(number),
    dedupId: `id-${number}`,
  });
  for (let number = 1; number <= 105; number += 1) await world.publish('shop', 'text', attributesOf(number));
  const receiver = world.desk.description.functions.find(({ consumer }) => consumer === 'shop');
  const predict = async (text: string, attributes: Record<string, string>) => {
    const message = {
      id: 'new',
      data: Buffer.from(text),
      attributes,
      publishTime: new Date(world.clock.now()),
    };
    return (await predictResend(world.desk, receiver, message)).class;
  };
  assert.equal(await predict('text', attributesOf(1)), 'duplicate');
  assert.equal(await predict('other', attributesOf(1)), 'late');
  assert.equal(await predict('text', { ...attributesOf(1), dedupId: 'other' }), 'late');
  assert.equal(await predict('text', { sequenceKey: 'k', sequence: '1' }), 'late');
});
