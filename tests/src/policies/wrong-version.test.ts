/** Follows `latest` through Firestore and the operator's commands, on the local stack. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { guarantees, PermanentError } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { libraryCommand } from '../../../deploy/src/assets.ts';

const folder = mkdtempSync(join(tmpdir(), 'wrong-version-'));
const config = join(folder, 'pubsub-guarantees.yaml');
writeFileSync(
  config,
  `functions:
  newest: { kind: dedup, from: positions, to: newest-positions, latest: { key: body:/ferry, version: body:/at } }
subscribers:
  map: { topic: newest-positions, orderingKeys: true }
  board: { topic: arrivals, latest: { key: body:/ferry, version: body:/at } }
  index: { topic: files, latest: { key: attribute:objectId, version: attribute:objectGeneration } }
`,
);
const project = await startProject({ config });
const app = guarantees({ log: memoryLog() });
after(async () => {
  await project.close();
  rmSync(folder, { recursive: true });
});

const run = async (line: string): Promise<string> =>
  (await promisify(execFile)(process.execPath, [libraryCommand(), ...line.split(' ')], { cwd: folder }))
    .stdout;

for (const [consumer, topic, reader] of [
  ['newest', 'positions', 'map'],
  ['board', 'arrivals', 'board'],
] as const)
  test(`the advice of ${consumer} for a future version delivers the key's newest update`, async () => {
    const steps: string[] = [];
    app.subscribe(reader, (message) => void steps.push(message.json<{ step: string }>().step));
    const send = async (step: string, aheadMs = 0) => {
      await project.publish(topic, { ferry: 'ada', step, at: new Date(project.now() + aheadMs) });
      await project.advance('1s');
    };
    await send('glitch', 86_400_000);
    await send('first');
    await send('second');
    const deadLetters = project.deadLetters(consumer);
    assert.deepEqual([steps, deadLetters.length], [['glitch'], 2]);
    const retry = `desk dead-letters relaunch --consumer ${consumer}`;
    await assert.rejects(run(retry), { stdout: /erase that version first/ });

    const advice = /npx pubsub-guarantees (erase [^"\\]+)/.exec(JSON.stringify(deadLetters[0]))?.[1] ?? '';
    await run(advice.replace('KEY', 'ada'));
    await run(`${retry} --yes --reason erased --wait 1s`);
    await project.idle();
    assert.equal(steps.at(-1), 'second');
    await send('third');
    assert.equal(steps.at(-1), 'third');
    assert.deepEqual(
      JSON.parse(await run(`desk dead-letters list --consumer ${consumer} --json`)).deadLetters,
      [],
    );
  });

test("Desk does not retry an upload's dead letter after the object's deletion has run", async () => {
  const types: unknown[] = [];
  app.subscribe('index', ({ attributes }) => {
    types.push(attributes['eventType']);
    if (types.length === 1) throw new PermanentError('HANDLER_FAILED', 'The index is broken.');
  });
  for (const eventType of ['OBJECT_FINALIZE', 'OBJECT_DELETE', 'OBJECT_FINALIZE']) {
    await project.publish('files', '', { objectId: 'a.pdf', objectGeneration: '17', eventType });
    await project.advance('1s');
  }
  assert.deepEqual(types, ['OBJECT_FINALIZE', 'OBJECT_DELETE']);
  await assert.rejects(run('desk dead-letters relaunch --consumer index'), {
    stdout: /a later message with the same version/,
  });
});
