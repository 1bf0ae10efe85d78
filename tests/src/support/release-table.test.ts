import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { RELEASES } from './release-table.ts';

const cwd = join(import.meta.dirname, '../../releases');
const commits = RELEASES.map(({ commit }) => commit).toSorted();

for (const record of ['api', 'examples.txt']) {
  test(`exactly the releases of the table have the record ${record}`, () => {
    assert.deepEqual(globSync(`*/${record}`, { cwd }).map(dirname).toSorted(), commits);
  });
}
