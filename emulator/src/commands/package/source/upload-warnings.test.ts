import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { createProject } from './project-fixture.ts';

const needsGit = { skip: spawnSync('git', ['--version']).status !== 0 && 'no git on the PATH' };

test(
  "a warning names each uploaded file of Git's global ignore file, unless it is harmless or tracked",
  needsGit,
  async (t) => {
    const names = ['.idea/workspace.xml', 'src/my größe.local', 'src/a.js', '.DS_Store', 'tracked.local'];
    const { at, pack } = createProject(t, {
      ...Object.fromEntries(names.map((name) => [name, ''])),
      '../ignore': '.idea/\n*.local\n.DS_Store\n',
    });
    for (const args of [
      ['init', '-q'],
      ['config', 'core.excludesFile', at('../ignore')],
      ['add', '-f', 'tracked.local'],
    ])
      execFileSync('git', args, { cwd: at('.') });
    const { warnings, files } = await pack();
    assert.match(warnings.join(), /on this machine: \.idea\/workspace\.xml, src\/my größe\.local\. To/);
    assert.deepEqual(
      names.filter((name) => !files.has(name)),
      [],
    );
  },
);

test("a warning names Google's OAuth client files", async (t) => {
  const { warnings } = await createProject(t, { 'client_secret_1.json': {}, 'credentials.json': {} }).pack();
  assert.match(warnings.join(), /may hold secrets: client_secret_1\.json, credentials\.json\./);
});
