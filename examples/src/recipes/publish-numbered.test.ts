/** python.check.ts and languages.check.ts run the shared tests with the publishers in Python, Go and Java. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testBusyKey } from './publisher-call-tests.ts';
import { NODE_DRIVER, NODE_PUBLISHER, PublisherShop } from './publisher-fixture.ts';
import { testPublisherFaults } from './publisher-tests.ts';

testPublisherFaults('node', NODE_PUBLISHER);
testBusyKey('node', NODE_DRIVER, 8, { skip: false });

void test("node: a key's event IDs can be any text, and can exceed one document's size together", async (t) => {
  const publishers = await PublisherShop.start(t);
  const longTexts = Array.from({ length: 11 }, (_, index) => String(index).padEnd(100_000, 'x'));
  const texts = ['..', 'a/b', '__a__', ...longTexts];
  await publishers.run([...NODE_PUBLISHER, 'parcels', 'k', ...texts, 'a/b']);
  assert.equal(await publishers.numbersTaken(), texts.length);
});
