/** Tests the logging recipe with pino and Sentry's SDK, which reports to a local server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { installProject, run } from './project.ts';

const parseLines = (text: string) => (text.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line));

test('pino logs the fields and a severity, and Sentry gets each failure with its frames and without the password', async (t) => {
  const folder = await installProject(t, 'logging', { emulator: true });
  if (folder === undefined) return;
  await run(folder, 'npx', ['tsc']);
  let envelopes = '';
  const sentry = createServer((request, response) => {
    void buffer(request).then((body) => {
      envelopes += `${String(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body)}\n`;
      response.end('{}');
    });
  }).listen(0, '127.0.0.1');
  t.after(() => sentry.close());
  await once(sentry, 'listening');
  const output = await run(folder, process.execPath, ['verify/run.ts'], {
    SENTRY_DSN: `http://key@127.0.0.1:${(sentry.address() as AddressInfo).port}/1`,
    BANK_URL: 'https://shop:hunter2@bank.example',
  });

  assert.equal(parseLines(output).find(({ msg }) => msg === 'charging').order, 17);
  assert.deepEqual(
    new Set(parseLines(output).flatMap(({ level, severity }) => (level ? [`${level} ${severity}`] : []))),
    new Set(['30 INFO', '40 WARNING', '50 ERROR']),
  );
  const exceptions = parseLines(envelopes).flatMap(({ exception }) => exception?.values ?? []);
  assert.deepEqual(new Set(exceptions.map(({ type }) => type)), new Set(['Error', 'RETRIES_EXHAUSTED']));
  for (const { value, stacktrace } of exceptions) {
    assert.match(value, /declined: https:\/\/shop:\[masked\]@/);
    assert.equal(stacktrace.frames.at(-1).function, 'chargeCard');
  }
  assert.doesNotMatch(output + envelopes, /hunter2/);
});
