import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

type Told = Readonly<{ name: string; code?: string; message?: string; milliseconds?: number }>;

/**
 * Returns the child process's reports and exit code. The process has no credentials, and metadata server detection is
 * disabled.
 */
async function run(client: string, credentials?: string) {
  const home = await mkdtemp(join(tmpdir(), 'no-credentials-'));
  try {
    const child = fork(
      new URL('./without-credentials.ts', import.meta.url),
      [client, ...(credentials === undefined ? [] : [credentials])],
      {
        env: {
          PATH: process.env['PATH'],
          NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
          HOME: home,
          METADATA_SERVER_DETECTION: 'none',
          GCE_METADATA_HOST: '127.0.0.1:9',
        },
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
        timeout: 240_000,
      },
    );
    const told: Told[] = [];
    let err = '';
    child.on('message', (one: Told) => told.push(one));
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (err += text));
    const [code] = (await once(child, 'close')) as [number | null];
    return { told, code, err };
  } finally {
    await rm(home, { recursive: true });
  }
}

const TEXT = /Could not load the default credentials/;

/** The expected error for each client. `code` is undefined if the call does not reject with a library error. */
const CLIENTS: readonly (readonly [string, code: string | undefined, text: RegExp])[] = [
  ['publish', 'PUBLISH_DENIED', TEXT],
  ['task', 'TASK_QUEUE_FORBIDDEN', TEXT],
  ['claim', 'STORE_UNAVAILABLE', TEXT],
  ['inbox', 'STORE_UNAVAILABLE', TEXT],
  ['inbox rows', 'STORE_UNAVAILABLE', TEXT],
  ['ledger', 'STORE_UNAVAILABLE', TEXT],
  ['payloads', 'STORE_UNAVAILABLE', TEXT],
  ['outbox', 'STORE_UNAVAILABLE', TEXT],
  ['order', 'STORE_UNAVAILABLE', TEXT],
  ['counters', 'STORE_UNAVAILABLE', TEXT],
  ['counter start', 'STORE_UNAVAILABLE', TEXT],
  ['windows', undefined, /^resolved with undefined$/],
  ['receive', undefined, TEXT],
];

for (const [client, code, text] of CLIENTS) {
  test(`without credentials, the ${client} call reports the problem and does not crash the process`, async () => {
    const { told, code: exitCode, err } = await run(client);
    const [first] = told;
    assert.equal(first?.code, code, JSON.stringify(told));
    if (code !== undefined) assert.equal(first?.name, 'TransientError');
    assert.match(first?.message ?? '', text);
    assert.equal(exitCode, 0, err);
    assert.equal(told.at(-1)?.name, 'closed');
  });
}

test('a client that found no credentials searches for them again on the next call', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'credentials-'));
  const file = join(folder, 'key.json');
  // This key cannot sign requests. But the client finds it, so the error is no longer about missing credentials.
  await writeFile(
    file,
    JSON.stringify({ type: 'service_account', client_email: 'a@b', private_key: 'none' }),
  );
  try {
    // Runs the clients concurrently, because no server responds and each second call waits for its timeout.
    const runs = ['publish', 'task', 'claim', 'ledger'].map(async (client) => {
      const { told, code } = await run(client, file);
      assert.deepEqual([code, told.length], [0, 2], client);
      assert.match(told[0]?.message ?? '', TEXT, client);
      assert.doesNotMatch(told[1]?.message ?? '', TEXT, client);
      assert.equal(told[1]?.name, 'TransientError', client);
    });
    await Promise.all(runs);
  } finally {
    await rm(folder, { recursive: true });
  }
});
