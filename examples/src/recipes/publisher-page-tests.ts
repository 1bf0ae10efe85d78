/** Runs the blocks of the manual's page "Number messages with the counter" as a reader would, in an empty folder. */
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { blocksRunBy, codeBlocks } from '../code-blocks.ts';
import { PublisherShop } from './publisher-fixture.ts';

type Options = Readonly<{ skip: string | false }>;

const PAGE = 'docs/recipes/numbered-publisher.md';
const BLOCKS = blocksRunBy(PAGE, import.meta.url);
const [FIRST_COMMAND = '', DEFAULT_DATABASE = '', PYTHON = '', PYTHON_COMMANDS = ''] = BLOCKS;
const [GO = '', GO_COMMANDS = '', GO_SUBSCRIBER_COMMANDS = ''] = BLOCKS.slice(4);

const quoted = (file: string): string =>
  codeBlocks(PAGE).find(({ argument }) => argument === `examples/${file}`)?.code ?? '';

/** The page's commands send the events `depot` and `van`, and repeat the first. */
async function assertScans(publishers: PublisherShop): Promise<void> {
  assert.equal(publishers.firestore.databaseId, '(default)');
  assert.deepEqual((await publishers.firestore.doc('parcels/parcel-9').get()).data(), { scans: 2 });
}

export function testPythonPage(python: string, options: Options): void {
  function runBlock(publishers: PublisherShop, commands: string): Promise<void> {
    writeFileSync(publishers.shop.path('publish_numbered.py'), quoted('python/publish_numbered.py'));
    return publishers.run(['env', `PATH=${dirname(python)}:${process.env['PATH']}`, 'sh', '-ec', commands]);
  }

  void test("python: the page's numbered publisher sends two messages", options, async (t) => {
    const publishers = await PublisherShop.start(t);
    await runBlock(publishers, FIRST_COMMAND);
    assert.deepEqual(await publishers.effects(), ['packed', 'shipped']);
  });

  void test(
    "python: the page's callback changes a document in (default) once for each event",
    options,
    async (t) => {
      const publishers = await PublisherShop.start(t, DEFAULT_DATABASE);
      writeFileSync(publishers.shop.path('scan.py'), PYTHON);
      await runBlock(publishers, PYTHON_COMMANDS);
      assert.deepEqual(await publishers.effects(), ['1:depot', '2:van']);
      await assertScans(publishers);
    },
  );
}

export function testGoPage(options: Options): void {
  void test(
    "go: the page's new module changes a document in (default) once for each event",
    options,
    async (t) => {
      const publishers = await PublisherShop.start(t, DEFAULT_DATABASE);
      writeFileSync(publishers.shop.path('send.go'), quoted('go/publishnumbered/send.go'));
      writeFileSync(publishers.shop.path('main.go'), GO);
      await publishers.run(['sh', '-ec', GO_COMMANDS]);
      await assertScans(publishers);

      const { path, start, errors } = publishers.shop;
      cpSync(join(import.meta.dirname, '../../go/subscribeinorder'), path('subscriber'), { recursive: true });
      const [tidy = '', run = ''] = GO_SUBSCRIBER_COMMANDS.split('\n');
      await publishers.run(['sh', '-ec', tidy]);
      // A signal to `go run` would leave its program running.
      const [, , program = '', ...args] = run.split(' ');
      await publishers.run(['go', 'build', '-o', 'built-subscriber', program]);
      const { lines } = start(['./built-subscriber', ...args]);
      await until(
        () => lines.length >= 2,
        () => `two lines: ${errors.slice(-30).join('\n')}`,
      );
      assert.deepEqual(
        lines.map((line) => line.split(' ')[0]),
        ['1:depot', '2:van'],
      );
    },
  );
}
