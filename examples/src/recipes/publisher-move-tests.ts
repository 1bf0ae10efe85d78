/** Follows the upgrade notes that move a live stream from publish_in_order.py to the numbered publisher. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { blocksRunBy } from '../code-blocks.ts';
import { ROOT } from '../quotes.ts';
import { PublisherShop } from './publisher-fixture.ts';
import { publishMessages } from './subscriber-fixture.ts';

const PAGE = 'docs/upgrades.md';
const [COPY_SCRIPT = '', COPY_COMMAND = ''] = blocksRunBy(PAGE, import.meta.url);
const EXAMPLES = join(import.meta.dirname, '../../python');

/** Returns the recipe after the page's edit, which keeps the old key. */
function editedRecipe(): string {
  const edit = /Replace `(stream = .+?)` with `(.+?)`/.exec(readFileSync(new URL(PAGE, ROOT), 'utf8'));
  const [, line = '', replacement = ''] = edit ?? assert.fail(`${PAGE} must name the line to replace.`);
  return readFileSync(join(EXAMPLES, 'publish_numbered.py'), 'utf8').replace(line, replacement);
}

export function testMoveOfLiveStream(python: string, options: Readonly<{ skip: string | false }>): void {
  void test('python: a stream with a gap keeps its order if its counter is copied', options, async (t) => {
    const publishers = await PublisherShop.start(t);
    const { shop } = publishers;
    writeFileSync(shop.path('publish_numbered.py'), editedRecipe());
    writeFileSync(shop.path('copy_counters.py'), COPY_SCRIPT);
    const oldPublisher = [python, join(EXAMPLES, 'publish_in_order.py')] as const;
    const copyCounters = (): Promise<void> =>
      publishers.run(['env', `PATH=${dirname(python)}:${process.env['PATH']}`, 'sh', '-ec', COPY_COMMAND]);

    await publishers.run([...oldPublisher, 'parcels', 'parcel-9', 'a']);
    assert.equal(await shop.start([...oldPublisher, 'missing-topic', 'parcel-9', 'b']).ended, 1);
    await publishers.run([...oldPublisher, 'parcels', 'parcel-9', 'c']);

    // The second copy must not reset the counter that the new publisher has raised.
    for (const text of ['d', 'e']) {
      await copyCounters();
      await publishers.run([python, 'publish_numbered.py', 'parcels', 'parcel-9', text]);
    }
    const missingMessage = { data: btoa('b'), attributes: { sequenceKey: 'parcel-9', sequence: '2' } };
    await publishMessages(shop, 'parcels', [missingMessage]);
    assert.deepEqual(await publishers.effects(), ['a', 'b', 'c', 'd', 'e']);
  });
}
