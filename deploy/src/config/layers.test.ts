import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertProblems, FOLDER, load } from './config-fixture.ts';
import { resolveForTerraform } from './resolve.ts';

const EXTENDS = 'extends: base.yaml\n';
const BASE = `project: shop-production
desk: { users: [a@example.com, b@example.com] }
subscribers:
  billing: &shared { topic: orders, once: true }
  audit: *shared
  mail: { topic: orders }
`;
const writeBase = (contents: string | Buffer = BASE): void =>
  writeFileSync(join(FOLDER, 'base.yaml'), contents);

test('an extending file gives Terraform the same JSON as the merged file would', () => {
  writeBase();
  const extending = load(`${EXTENDS}desk: { users: [c@example.com] }
subscribers: { billing: { once: null, inOrder: true }, mail: null, added: { topic: users } }`);
  const merged = load(`project: shop-production
desk: { users: [c@example.com] }
subscribers:
  billing: { topic: orders, inOrder: true }
  audit: { topic: orders, once: true }
  added: { topic: users }`);
  assert.deepEqual(extending.declared, { ...merged.declared, extends: 'base.yaml' });
  assert.deepEqual(resolveForTerraform(extending), resolveForTerraform(merged));
});

test('a base that was saved with a byte order mark and CRLF keeps its values and lines', () => {
  writeBase(Buffer.from(`\uFEFF${BASE.replaceAll('\n', '\r\n')}`));
  const config = load('extends: .\\base.yaml\r\n');
  assert.equal(config.project, 'shop-production');
  assert.match(config.locate(['subscribers', 'mail', 'topic']), /base\.yaml:6$/);
});

test('each error names the file and line of its setting', async () => {
  writeBase(`${BASE}  typo: { topic: orders, onse: true }\nalerts: no`);
  await assertProblems(
    `${EXTENDS}desk: { users: [nobody] }\nsubscribers:\n  typo: { later: 3 }\n  mail: { topic: null }\n  biling: null`,
    /base\.yaml:7: unknown key "onse"/,
    /base\.yaml:8: Terraform reads no as false/,
    /^2: desk.users.0 is "nobody"/,
    /^4: subscribers.typo.later is 3/,
    /^5: subscribers.mail needs the key "topic"/,
    /^6: subscribers.biling is null, but .*base\.yaml has no such key/,
  );
});

test('a key without a value does not remove the setting', async () => {
  writeBase();
  for (const entry of ['billing:\n    # later: true', '{ billing }', '{ billing: }'])
    await assertProblems(`${EXTENDS}subscribers:\n  ${entry}`, /^3: this key has no value/);
  assert.equal(load(`${EXTENDS}desk: ~`).desk, true);
});

test('extends must name one config file in the same folder that extends no other', async () => {
  for (const value of ['../base.yaml', '[base.yaml]', 'null', '""'])
    await assertProblems(`\nextends: ${value}`, /^2: extends must name one file in the same folder/);
  await assertProblems('extends: absent.yaml', /^1: there is no file .*absent\.yaml/);
  await assertProblems('extends: topology.yaml', /^1: .*There is one level/);
  writeBase('extends: other.yaml');
  await assertProblems(EXTENDS, /^1: .*base\.yaml has extends itself/);
  writeBase('- a list');
  await assertProblems(EXTENDS, /^1: .*base\.yaml is not a map/);
});

test('__proto__ is an unknown key in either file', async () => {
  const line = '__proto__: { region: europe-west1 }';
  writeBase();
  await assertProblems(EXTENDS + line, /^2: unknown key "__proto__"/);
  writeBase(BASE + line);
  await assertProblems(EXTENDS, /base\.yaml:7: unknown key "__proto__"/);
  assert.equal('region' in {}, false);
});
