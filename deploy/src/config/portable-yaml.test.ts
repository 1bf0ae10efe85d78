import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertProblems, FOLDER, load } from './config-fixture.ts';
import type { Config } from './index.ts';

const FILE = `# A shop
functions:
  first:
    kind: fifo
    from: orders
    to: sorted
    env: &shared
      NODE_OPTIONS: --no-warnings
`;
const withValue = (value: string): string => `${FILE}      OTEL_X: ${value}\n`;
const withSecond = (env: string): string =>
  `${FILE}  second: { kind: fifo, from: aaa, to: bbb, env: ${env} }\n`;

const ACCEPTED = [
  FILE,
  `\uFEFF${FILE}`,
  FILE.replaceAll('\n', '\r\n'),
  FILE.replaceAll('\n', '\r'),
  FILE.replaceAll('\n', '\t\n'),
  FILE.replaceAll(': ', ':\t'),
  FILE.trimEnd(),
  `---\n${FILE}...\n`,
  `${FILE}desk: True\n`,
  '{\n\t"subscribers": {\n\t\t"mail": { "topic": "orders" },\n\t}\n}',
  ...[
    '"on"',
    "'no'",
    '"010"',
    '"2024-01-01"',
    '1_000',
    '0b11',
    '1:30',
    '0',
    '-5',
    '0.25',
    'Größe 😀',
    'http://localhost:4318 # a // b',
  ].map(withValue),
  ...['*shared', '{ <<: *shared, NODE_OPTIONS: other }'].map(withSecond),
];

const REJECTED: readonly (readonly [string, RegExp])[] = [
  ...['on', 'Off', 'YES', 'no', 'y', 'N'].map(
    (word) => [withValue(word), new RegExp(`^9: .* Write "${word}" in quotes$`)] as const,
  ),
  ...['0o10', '0x10', '1e3', '1.0', '1.10', '.5', '+5', '-0', '.inf'].map(
    (number) => [withValue(number), /^9: this number .* quotes$/] as const,
  ),
  [`${FILE}desk: yes\n`, /^9: .* Write true$/],
  [`${FILE}topics: { off: {} }\n`, /^9: .* Write "off" in quotes$/],
  [`${FILE}topics: { null: {} }\n`, /^9: this key is not read as text/],
  [withValue('"a\\0"'), /^9: .* without control characters/],
  [withValue('010'), /^9: .* leading zero/],
  [withValue('2024-01-01'), /^9: .* as a date/],
  [withValue('!!int "5"'), /^9: .* Remove the tag$/],
  [withValue('>-\n        on'), /^9: .* on one line/],
  [withValue('“on”'), /^9: .* straight quotes$/],
  [withValue('e\u0301'), /^9: .* Unicode form/],
  [withValue('"a\\/b"'), /^9: .* backslash$/],
  [withValue('a # b\u2028desk: true'), /^9: .* U\+2028/],
  [withSecond('{ OTEL_X: a?b }'), /^9: .* in quotes$/],
  [withSecond('{ NODE_OPTIONS: other, <<: *shared }'), /^9: .* Make << the first key/],
  [withSecond('{ <<: [*shared] }'), /^9: .* Give << one map$/],
  [FILE.replace('&shared', '&a.b'), /^8: .* anchor &a\.b/],
  [`${FILE}      NODE_OPTIONS: other\n`, /^9: duplicate key/],
  [`${FILE}---\ndesk: true\n`, /^9: a second YAML document/],
  [`${FILE}---\n`, /^9: .* second YAML document/],
  [`%YAML 1.2\n---\n${FILE}`, /^1: .* directive/],
  [FILE.replace('    kind', '\tkind'), /^4: Tabs are not allowed/],
  [`${FILE}\t# A comment\n`, /^9: .* Use spaces$/],
  ['{\n  // A comment\n  "desk": true\n}', /^2: .* Start a comment with #$/],
];

const contents = ({ path: _path, locate: _locate, declared: _declared, ...rest }: Config): object => rest;

test('loadConfig rejects YAML that parsers interpret differently, and suggests a fix', async () => {
  for (const [text, problem] of REJECTED) await assertProblems(text, problem);
});

const env = { ...process.env, CHECKPOINT_DISABLE: '1' };
const skip = spawnSync('terraform', ['version'], { env }).status !== 0 && 'terraform is not on the path';

test("Terraform's yamldecode and loadConfig agree on every accepted file", { skip }, () => {
  for (const [index, text] of ACCEPTED.entries()) writeFileSync(join(FOLDER, `${index}.yaml`), text);
  const input = `base64encode(jsonencode([for i in range(${ACCEPTED.length}) : yamldecode(file("\${i}.yaml"))]))`;
  const output = execFileSync('terraform', ['console'], {
    cwd: FOLDER,
    env,
    input,
    stdio: 'pipe',
    encoding: 'utf8',
  });
  const decoded = JSON.parse(Buffer.from(output, 'base64').toString()) as readonly unknown[];
  for (const [index, text] of ACCEPTED.entries()) {
    assert.deepEqual(contents(load(JSON.stringify(decoded[index]))), contents(load(text)), text);
  }
});
