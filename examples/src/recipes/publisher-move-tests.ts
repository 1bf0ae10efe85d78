/** Follows the recipe that moves a live stream from publish_in_order.py to the numbered publisher. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { blocksRunBy } from '../code-blocks.ts';
import { ROOT } from '../quotes.ts';
import { PublisherShop } from './publisher-fixture.ts';
import { publishMessages } from './subscriber-fixture.ts';

const PAGE = 'docs/recipes/move-a-stream.md';
const [COPY_SCRIPT = '', COPY_COMMAND = ''] = blocksRunBy(PAGE, import.meta.url);
const EXAMPLES = join(import.meta.dirname, '../../python');

/** Returns the recipe after the page's edit, which keeps the old key. */
function editedRecipe(): string {
  const edit = /Replace `(stream = .+?)` with `(.+?)`/.exec(readFileSync(new URL(PAGE, ROOT), 'utf8'));
  const [, line = '', replacement = ''] = edit ?? assert.fail(`${PAGE} must name the line to replace.`);
  return readFileSync(join(EXAMPLES, 'publish_numbered.py'), 'utf8').replace(line, replacement);
}

async function startShop(t: TestContext): Promise<PublisherShop> {
  const publishers = await PublisherShop.start(t);
  writeFileSync(publishers.shop.path('publish_numbered.py'), editedRecipe());
  writeFileSync(publishers.shop.path('copy_counters.py'), COPY_SCRIPT);
  return publishers;
}

export function testMoveOfLiveStream(python: string, options: Readonly<{ skip: string | false }>): void {
  const oldPublisher = [python, join(EXAMPLES, 'publish_in_order.py')] as const;
  const newPublisher = [python, 'publish_numbered.py'] as const;
  const copy = ['env', `PATH=${dirname(python)}:${process.env['PATH']}`, 'sh', '-ec', COPY_COMMAND] as const;

  void test('python: a stream with a gap keeps its order if its counter is copied', options, async (t) => {
    const publishers = await startShop(t);
    const { shop } = publishers;
    await publishers.run([...oldPublisher, 'parcels', 'parcel-9', 'a']);
    assert.equal(await shop.start([...oldPublisher, 'missing-topic', 'parcel-9', 'b']).ended, 1);
    await publishers.run([...oldPublisher, 'parcels', 'parcel-9', 'c']);

    // The second copy must not reset the counter that the new publisher has raised.
    for (const text of ['d', 'e']) {
      await publishers.run(copy);
      await publishers.run([...newPublisher, 'parcels', 'parcel-9', text]);
    }
    const missingMessage = { data: btoa('b'), attributes: { sequenceKey: 'parcel-9', sequence: '2' } };
    await publishMessages(shop, 'parcels', [missingMessage]);
    assert.deepEqual(await publishers.effects(), ['a', 'b', 'c', 'd', 'e']);
  });

  void test('python: the copy fails at a conflict, but copies the other counters', options, async (t) => {
    const publishers = await startShop(t);
    const { shop, firestore } = publishers;
    assert.equal(await shop.start(copy).ended, 1, 'The copy must fail if it finds no counter.');
    for (const key of ['x', 'y', 'z']) await publishers.run([...oldPublisher, 'parcels', key, 'old']);
    await publishers.run([...newPublisher, 'parcels', 'x', 'new-1', 'new-2']);

    assert.equal(await shop.start(copy).ended, 1);
    const { docs } = await firestore.collection('pubsub-guarantees-counters').get();
    const nextNumbers = docs.map((counter) => Number(counter.get('next')));
    assert.deepEqual(
      nextNumbers.toSorted((left, right) => left - right),
      [2, 2, 3],
    );
  });
}
