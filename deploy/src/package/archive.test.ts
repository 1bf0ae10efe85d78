import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unzipSync } from 'fflate';
import { createZip } from './archive.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

test("archive output depends on the files' contents but not on their order", () => {
  const one = createZip(
    new Map([
      ['a/b.js', bytes('b')],
      ['a.js', bytes('a')],
    ]),
  );
  const other = createZip(
    new Map([
      ['a.js', bytes('a')],
      ['a/b.js', bytes('b')],
    ]),
  );
  assert.deepEqual(one, other);
  assert.notDeepEqual(
    one,
    createZip(
      new Map([
        ['a.js', bytes('A')],
        ['a/b.js', bytes('b')],
      ]),
    ),
  );
  assert.deepEqual(Object.keys(unzipSync(one)), ['a.js', 'a/b.js']);
  assert.deepEqual(unzipSync(one)['a/b.js'], bytes('b'));
});

test('archive gives every entry a fixed time and a world-readable mode in any time zone', () => {
  const before = process.env['TZ'];
  const made = ['UTC', 'Pacific/Auckland', 'America/Caracas'].map((zone) => {
    process.env['TZ'] = zone;
    return Buffer.from(createZip(new Map([['a.js', bytes('a')]])));
  });
  if (before === undefined) delete process.env['TZ'];
  else process.env['TZ'] = before;
  const [utc, ...others] = made;
  for (const other of others) assert.deepEqual(other, utc);
  const central = utc!.indexOf(Buffer.from([0x50, 0x4b, 0x01, 0x02]));
  // Checks the time, date and external attributes in the zip's central directory header. The offsets are from section
  // 4.3.12 of https://pkware.cachefly.net/webdocs/casestudies/APPNOTE.TXT
  assert.equal(utc!.readUInt16LE(central + 12), 0);
  assert.equal(utc!.readUInt16LE(central + 14), (0 << 9) | (1 << 5) | 1);
  assert.equal(utc!.readUInt32LE(central + 38) >>> 16, 0o100644);
});
