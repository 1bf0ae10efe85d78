import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { packDefinitions } from './saga-definitions.ts';

const SAGAS = `
import { defineSaga } from 'pubsub-guarantees/sagas';
import { topic } from './topics.ts';
export const trip = defineSaga('trip', { version: 1 }).retriable('letter', { topic, do: () => ({}) });
`;

/** A folder outside of the repository, as a user's own project is. */
async function project(t: TestContext, text: string): Promise<string> {
  const scratch = await mkdtemp(join(tmpdir(), 'definitions-'));
  t.after(() => rm(scratch, { recursive: true }));
  const folder = join(scratch, 'shop/src');
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'topics.ts'), "export { topic } from './common.cjs';\n");
  await writeFile(
    join(folder, 'common.cjs'),
    "exports.topic = require('node:path').basename('a/letters');\n",
  );
  await writeFile(join(folder, 'sagas.ts'), text);
  return join(folder, 'sagas.ts');
}

test("packDefinitions builds a self-contained bundle that does not depend on the project's path", async (t) => {
  const text = `${SAGAS}export default [trip];\n`;
  const [here, there] = [await project(t, text), await project(t, text)];
  const packed = await packDefinitions(here);
  assert.deepEqual(packed, await packDefinitions(there));

  // The bundle runs in a folder without packages.
  const scratch = await mkdtemp(join(tmpdir(), 'packed-'));
  t.after(() => rm(scratch, { recursive: true }));
  const file = join(scratch, 'sagas.mjs');
  await writeFile(file, packed);
  const { default: list } = (await import(pathToFileURL(file).href)) as { default: readonly object[] };
  assert.deepEqual(
    list.map((saga) => Reflect.get(saga, 'name') as unknown),
    ['trip'],
  );
});

test('definitions that import defineSaga from pubsub-guarantees/app load in a folder without packages', async (t) => {
  const file = await project(t, `${SAGAS.replace('/sagas', '/app')}export default [trip];\n`);
  const bundle = pathToFileURL(`${file}.mjs`);
  await writeFile(bundle, await packDefinitions(file));
  const { default: list } = (await import(bundle.href)) as { default: unknown };
  assert.partialDeepStrictEqual(list, [{ name: 'trip' }]);
});

test('packDefinitions rejects a missing file and a file without a default export', async (t) => {
  const file = await project(t, SAGAS);
  await assert.rejects(
    packDefinitions(file),
    /has no default export\. Export the array of your saga definitions/,
  );
  await assert.rejects(packDefinitions('/nowhere/sagas.ts'), /Could not resolve/);
});
