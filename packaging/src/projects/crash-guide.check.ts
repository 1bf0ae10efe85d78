/** Follows docs/incidents/crashing-message.md with the packed packages. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { startProgram } from '../npm/program.ts';
import { CLI, devEnvironment, whileRunning } from './dev.ts';
import { env, installOrSkip, ROOT, run, tarballs, temporaryFolder } from './project.ts';

const page = readFileSync(join(ROOT, 'docs/incidents/crashing-message.md'), 'utf8');
const [config = '', worker = '', crash = '', isolate = '', reject = ''] = [
  ...page.slice(page.indexOf('## Rehearse it')).matchAll(/^```\w+\n(.*?)^```/gms),
].map(([, code]) => code);
const retry = `npx pubsub-guarantees ${/`(desk dead-letters relaunch .*?)`/.exec(page)?.[1]} --yes --reason crash`;

const SCENES = {
  'as printed': { variables: {}, between: '' },
  'after all five photos have become dead letters': {
    variables: { TEST_COUNT_ALL_ATTEMPTS: '1' },
    between: `for n in $(seq 99); do wait_for_redelivery; node worker.mjs; done; wait_for_redelivery
      for n in $(seq 20); do npx pubsub-guarantees desk dead-letters groups | grep -E '(^| )5 .*MAX_DELIVERY|MAX_DELIVERY.* 5 ' && break; done
      ${retry} || exit`,
  },
};

for (const [name, { variables, between }] of Object.entries(SCENES))
  test(`the guide finds a crashing message and runs the others, ${name}`, fullOnly, async (t) => {
    const cwd = temporaryFolder('crash-guide');
    for (const [file, text] of Object.entries({
      'package.json': '{}',
      'pubsub-guarantees.yaml': config,
      'worker.mjs': worker,
    }))
      writeFileSync(join(cwd, file), text);
    if (!(await installOrSkip(t, cwd, [['install', ...Object.values(await tarballs())]]))) return;
    const dev = startProgram(t, [CLI, 'dev', '--port-base', '0'], { cwd, env: { ...env, ...variables } });
    await whileRunning(dev, () => dev.lines.some((line) => line.startsWith('Ready.')));

    // The last command keeps running, so the test starts it apart from the shell.
    const [wait, lastCommand] = reject.split('\n');
    assert.equal(lastCommand, 'REJECT=3 node worker.mjs');
    const output = await run(cwd, 'bash', ['-c', [crash, between, 'echo ISOLATE', isolate, wait].join('\n')]);
    const [crashed = '', isolated = ''] = output.split('ISOLATE');
    assert.doesNotMatch(crashed, /done \d/);
    assert.equal(crashed.includes('MAX_DELIVERY'), between !== '', crashed);
    assert.equal(isolated.match(/(start|done) \d/g)?.at(-1), 'start 3');
    const fixed = startProgram(t, ['worker.mjs'], {
      cwd,
      env: { ...env, ...devEnvironment(cwd), REJECT: '3' },
    });
    await whileRunning(fixed, () =>
      [1, 2, 4, 5].every((photo) => [isolated, ...fixed.lines].join().includes(`done ${photo}`)),
    );
    await fixed.kill();
    await dev.stop();
  });
