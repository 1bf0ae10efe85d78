/**
 * Runs the branches for Windows in a process that reports that platform. Shell scripts take the place of cmd.exe and
 * taskkill, so these tests show which programs are called, and not how Windows responds.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';

/** Returns the output of `code`, in which `subject` is the module `file`. The PATH has only `scripts`. */
async function runAsWindows(
  t: TestContext,
  file: string,
  code: string,
  scripts: Readonly<Record<string, string>> = {},
): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'windows-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  for (const [name, text] of Object.entries(scripts))
    writeFileSync(join(cwd, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const program = `Object.defineProperty(process, 'platform', { value: 'win32' });
    const subject = await import(${JSON.stringify(import.meta.resolve(file))});
    ${code}`;
  const options = { cwd, env: { PATH: cwd, npm_lifecycle_event: 'test' }, timeout: 60_000 };
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', program],
    options,
  );
  return stdout;
}

const CMD = { 'cmd.exe': 'echo "cmd.exe $*"' };
const START_SERVICE = `const group = subject.startProcessGroup(['npm', 'start'], { cwd: '.', env: process.env, onLine: console.log });`;

test('on Windows, the command after -- starts through cmd.exe', async (t) => {
  const code = `subject.runUserCommand(['npm', 'test'], {}, () => {});`;
  assert.match(
    await runAsWindows(t, './stack/command-line/user-command.ts', code, CMD),
    /^cmd\.exe .*npm.*test/,
  );
});

test('on Windows, a service starts through cmd.exe', async (t) => {
  assert.match(
    await runAsWindows(t, './commands/dev/process-group.ts', START_SERVICE, CMD),
    /^cmd\.exe .*npm.*start/,
  );
});

test('on Windows, stopping a service kills its process tree once', async (t) => {
  const code = `${START_SERVICE}
    await group.stop();
    process.stdout.write(process.getBuiltinModule('fs').readFileSync('calls'));`;
  const scripts = { 'cmd.exe': 'exec /bin/sleep 60', taskkill: 'echo "$*" >>calls' };
  assert.match(
    await runAsWindows(t, './commands/dev/process-group.ts', code, scripts),
    /^\/pid \d+ \/t \/f\n$/,
  );
});

test('on Windows, a program stops if its parent exits, but not if the parent was gone at startup', async (t) => {
  const code = `const parent = process.getBuiltinModule('child_process').spawn('/bin/sleep', ['60']);
    const gone = process.getBuiltinModule('child_process').spawnSync('/bin/sleep', ['0']);
    const keepAlive = setInterval(() => {}, 1000);
    for (const [name, { pid }] of Object.entries({ gone, parent })) {
      Object.defineProperty(process, 'ppid', { value: pid });
      subject.onOrphaned(() => (console.log(name), clearInterval(keepAlive)));
    }
    parent.kill();`;
  assert.equal(await runAsWindows(t, './lifecycle/orphan.ts', code), 'parent\n');
});

for (const [tool, advice] of Object.entries({ bash: 'WSL', gcloud: 'WSL', terraform: 'Install Terraform' })) {
  test(`on Windows, the error for a missing ${tool} contains "${advice}"`, async (t) => {
    const code = `await subject.runTool('${tool}', [], { env: process.env }).catch((error) => console.log(error.message));`;
    assert.match(await runAsWindows(t, '../../deploy/src/deploy/run-tool.ts', code), new RegExp(advice));
  });
}
