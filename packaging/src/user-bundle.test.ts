/**
 * Tests a user's program that esbuild has bundled with no special setting for this library. It runs in a folder without
 * node_modules.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { listExports } from './entry-points.ts';

const CLI = join(import.meta.dirname, '../../shared/src/cli.ts');

const ENTRY_POINTS = Object.keys(listExports(join(import.meta.dirname, '../../shared')))
  .filter((path) => !path.startsWith('./internal'))
  .map((path) => path.replace('.', 'pubsub-guarantees'));

// Each entry point is kept in a variable, because esbuild would drop unused code.
const PROGRAM = `
${ENTRY_POINTS.map((name, index) => `import * as entry${index} from '${name}'; globalThis.entry${index} = entry${index};`).join('\n')}
import { guarantees } from 'pubsub-guarantees/app';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/tasks/cloud-tasks';
import { recorded } from 'pubsub-guarantees/testing';

async function main() {
  console.log('recorded', recorded('messages.jsonl').length);
  const app = guarantees();
  await new Promise((resolve) => {
    app.subscribe('reminders', (message) => {
      console.log('handled', message.json(), 'deliveredAfter' in message.attributes ? 'later' : 'now');
      if (message.json() === 'delayed') resolve();
    });
    void app.publish('reminders', 'repeated', { dedupId: 'a' })
      .then(() => app.publish('reminders', 'repeated', { dedupId: 'a' }))
      .then(() => app.publish('reminders', 'delayed', { delay: '1h' }))
      .then(async () => {
        const control = process.env.LOCAL_STACK_CONTROL;
        for (let polls = 0; polls < 2_400; polls += 1) {
          const { pubsub, tasks } = await (await fetch(control + '/state')).json();
          if (tasks.pending === 1 && pubsub.backlog + pubsub.outstanding === 0) break;
          await new Promise((next) => setTimeout(next, 25));
        }
        await fetch(control + '/clock/advance', { method: 'POST', body: '{"by":"1h"}' });
      });
  });
  await app.close();

  const client = cloudTasksClient({ emulatorHost: process.env.CLOUD_TASKS_EMULATOR_HOST });
  const queue = 'projects/demo-project/locations/us-central1/queues/delay';
  const task = { name: 'own', scheduleTimeMs: Date.now() + 86_400_000, body: Buffer.from('x') };
  console.log('task', await cloudTasksQueue(client, { queue, target: { appEngine: {} } }).create(task));
  try {
    await client.getQueue({ name: queue });
  } catch (error) {
    console.log('error', error.code, error.message.includes('--external:@google-cloud/tasks'));
  }
  await client.close();
}
void main();
`;

test("a user's bundle loads every entry point and runs a subscriber with deduplication and delays", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'user-bundle-'));
  t.after(() => rm(folder, { recursive: true }));
  await writeFile(
    join(folder, 'pubsub-guarantees.yaml'),
    'subscribers:\n  reminders: { topic: reminders, once: true, later: true }\n',
  );
  await writeFile(join(folder, 'messages.jsonl'), '{"data":"eA=="}\n');
  await build({
    stdin: { contents: PROGRAM, resolveDir: import.meta.dirname },
    outfile: join(folder, 'main.cjs'),
    bundle: true,
    platform: 'node',
    // The `source` condition resolves the library to its TypeScript files, so it need not be built. `module` is
    // esbuild's default condition.
    conditions: ['source', 'module'],
    logLevel: 'silent',
  });

  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--conditions=source', CLI, 'dev', '--port-base', '0', '--', process.execPath, 'main.cjs'],
    { cwd: folder, env: { ...process.env, METADATA_SERVER_DETECTION: 'none' }, timeout: 120_000 },
  );
  assert.deepEqual(
    stdout.split('\n').filter((line) => /^(?:recorded|handled|task|error) /.test(line)),
    [
      'recorded 1',
      'handled repeated now',
      'handled delayed later',
      'task created',
      'error CLIENT_MISSING true',
    ],
  );
});
