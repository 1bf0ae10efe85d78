import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parseDeliveryOptions } from '../core/attributes.ts';
import { ack } from '../core/outcome.ts';
import { deskWorld } from '../fixtures/desk-world.ts';
import { explore } from './explore/explore.ts';
import { recorded } from './recorded.ts';

function fileOf(t: TestContext, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'recorded-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'letters.jsonl');
  writeFileSync(file, text);
  return file;
}

test('recorded messages reach explore unchanged, apart from their dead-letter attributes', async (t) => {
  const lines = [
    { messageId: '7', data: '/wA=', orderingKey: 'k', attributes: { kind: 'a', deadLetterReason: 'BUG' } },
    { message: { attributes: { cancel: 'soon' } } },
  ];
  const seen: unknown[] = [];
  await explore({
    stage: 'once',
    messages: recorded(fileOf(t, lines.map((line) => `${JSON.stringify(line)}\r\n`).join(''))),
    handler:
      () =>
      async ({ id, data, orderingKey, attributes }) => {
        seen.push([id, [...data], orderingKey, { ...attributes }]);
        return ack();
      },
    invariants: { refused: ({ outcomes }) => outcomes[1] === 'dead letter INVALID_ATTRIBUTE' },
    print: () => {},
  });
  assert.deepEqual(seen[0], ['7', [255, 0], 'k', { kind: 'a' }]);
});

test('recorded rejects a missing, empty or malformed file, and names the invalid line', (t) => {
  assert.throws(() => recorded('no-such-file.jsonl'), /file is not readable/);
  assert.throws(() => recorded(fileOf(t, '\n')), /is empty/);
  assert.throws(
    () => recorded(fileOf(t, '{"data":""}\nsecret')),
    /line 2 of \S+ is not readable: not JSON \(column 1: /,
  );
  for (const line of ['{"order":1}', 'null', '{"data":{"order":1}}'])
    assert.throws(() => recorded(fileOf(t, line)), /line 1 of \S+ is not a message/);
});

test('recorded reads a Desk export, and a redacted export keeps only the structure of its messages', async (t) => {
  const world = deskWorld();
  const sent = [
    Buffer.from('{"to":["secret"],"card":4111,"paid":true}'),
    Buffer.from('\xffsecret', 'latin1'),
  ];
  const attributes = { sequenceKey: 'secret', sequence: '7', name: 'secret' };
  for (const data of sent) await world.publish('dead', data, { ...attributes, deadLetterError: 'no secret' });
  const exported = async (redact: boolean) =>
    String((await world.ask<{ bytes: Buffer }>('dead-letters export', { consumer: 'shop', redact })).bytes);
  const whole = recorded(fileOf(t, await exported(false)));
  assert.deepEqual(
    whole.map(({ data }) => data),
    sent,
  );
  assert.partialDeepStrictEqual({ ...whole[0]!.attributes }, attributes);

  const text = await exported(true);
  assert.doesNotMatch(text, /secret/);
  const [json, binary] = recorded(fileOf(t, text));
  const pseudonym = json!.attributes['name']!;
  assert.deepEqual(JSON.parse(String(json!.data)), { to: [pseudonym], card: 0, paid: true });
  assert.match(String(binary!.data), /^redacted-\w{16}$/);
  assert.deepEqual(parseDeliveryOptions(binary!).sequence, { key: pseudonym, number: 7 });
  assert.ok(!(await exported(true)).includes(pseudonym));
});
