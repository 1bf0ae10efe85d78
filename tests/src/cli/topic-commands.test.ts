/** `publish` and `tail` as processes, against the local stack. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { openStack } from '../../../emulator/src/stack/open-stack.ts';
import { isListening } from '#shared/cli/running-dev.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));

/** A project folder with a running stack that has the topic `orders`. Commands run in a subfolder. */
async function startProject(t: TestContext, { isHostExported = false } = {}) {
  // Like `dev`, this stack closes its port before it ends a pull. Otherwise `tail` could still find the port open.
  const stack = await openStack({ mayRestart: true });
  const folder = mkdtempSync(join(tmpdir(), 'project-'));
  t.after(async () => {
    await stack.close();
    rmSync(folder, { recursive: true });
  });
  const { pubsub, control, project } = stack.addresses;
  const devEnv = join(folder, '.pubsub-guarantees/dev.env');
  for (const name of ['.pubsub-guarantees', 'src']) mkdirSync(join(folder, name));
  writeFileSync(join(folder, 'pubsub-guarantees.yaml'), '');
  writeFileSync(
    devEnv,
    `PUBSUB_EMULATOR_HOST=${pubsub}\nGOOGLE_CLOUD_PROJECT=${project}\nLOCAL_STACK_CONTROL=${control}\n`,
  );
  const api = `${control}/v1/projects/${project}`;
  assert.ok((await fetch(`${api}/topics/orders`, { method: 'PUT', body: '{}' })).ok);

  function start(args: readonly string[], input = '') {
    const env = {
      ...COMPILE_CACHE,
      METADATA_SERVER_DETECTION: 'none',
      GOOGLE_CLOUD_PROJECT: 'another-project',
      ...(isHostExported && { PUBSUB_EMULATOR_HOST: pubsub, GOOGLE_CLOUD_PROJECT: project }),
    };
    const child = spawn(process.execPath, [BIN, ...args], { cwd: join(folder, 'src'), env });
    t.after(() => child.kill('SIGKILL'));
    const output = { out: '', err: '' };
    child.stdout.setEncoding('utf8').on('data', (text: string) => (output.out += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (output.err += text));
    // Ignores write errors, because a command that fails stops reading its input.
    child.stdin.on('error', () => {}).end(input);
    const ended = once(child, 'close').then(([code]) => ({ code: code as number | null, ...output }));
    return { child, output, ended };
  }
  return {
    stack,
    devEnv,
    run: (line: string, input?: string) => start(line.split(' '), input).ended,
    async tail(...options: string[]) {
      const tail = start(['tail', 'orders', ...options]);
      await until(() => tail.output.err !== '', 'tail has subscribed');
      assert.match(tail.output.err, /^Printing new messages of orders on the local stack/);
      return tail;
    },
    async countSubscriptions(): Promise<number> {
      const { subscriptions = [] } = (await (await fetch(`${api}/subscriptions`)).json()) as {
        subscriptions?: object[];
      };
      return subscriptions.length;
    },
    async advance(by: string): Promise<void> {
      assert.ok(
        (await fetch(`${control}/clock/advance`, { method: 'POST', body: JSON.stringify({ by }) })).ok,
      );
    },
  };
}

test('tail prints published messages and leaves no subscription behind', async (t) => {
  const project = await startProject(t);
  const [json, plain, piped, killed] = await Promise.all([
    project.tail('--json'),
    project.tail(),
    project.tail(),
    project.tail(),
  ]);
  piped.child.stdout.destroy();
  killed.child.kill('SIGKILL');

  const single = await project.run(
    'publish orders a\u001b[2J\u202eb --delay 1500ms --dedup-id d --attribute k=v=\u009b',
  );
  assert.match(single.out, /^Published message \d+ to orders on the local stack/, single.err);
  await until(() => plain.output.out.endsWith('\n'), 'the message is printed');
  assert.match(plain.output.out, /^\S+Z {2}a\\u001b\[2J\\u202eb {2}dedupId=d {2}delay=2 {2}k=v=\\u009b\n$/);
  plain.child.kill('SIGINT');
  assert.deepEqual([(await plain.ended).code, (await piped.ended).code], [0, 0]);
  assert.equal(await project.countSubscriptions(), 2);

  await project.advance('3d');
  assert.equal(await project.countSubscriptions(), 1, 'only the subscription of the killed process expires');

  const numbers = Array.from({ length: 1_500 }, (_, index) => String(index + 7));
  const many = await project.run('publish orders --sequence 7 --sequence-key s', numbers.join('\r\n\n'));
  assert.match(many.out, /^Published 1500 messages/, many.err);
  const printed = (): readonly string[] => json.output.out.split('\n').slice(1, -1);
  await until(
    () => printed().length >= numbers.length,
    () => `all lines are printed: ${json.output.err}`,
  );
  const messages = printed().map(
    (line) => JSON.parse(line) as { data: string; attributes: { sequence: string } },
  );
  assert.deepEqual(
    messages.map(({ data, attributes }) => `${data} ${attributes.sequence}`).toSorted(),
    numbers.map((number) => `${number} ${number}`).toSorted(),
  );
  json.child.kill('SIGTERM');
  assert.equal((await json.ended).code, 0);
  assert.equal(await project.countSubscriptions(), 0);
});

test('publish and tail explain how to fix an unknown topic, or a local stack that is not running', async (t) => {
  const project = await startProject(t);
  const fails = async (line: string, message: RegExp, input?: string): Promise<void> => {
    const { code, out, err } = await project.run(line, input);
    assert.match(err, message);
    assert.deepEqual([code, out], [1, '']);
  };
  const [tail] = await Promise.all([
    project.tail(),
    fails('publish ordres', /^error: Line 1: There is no topic ordres .* restart "dev"\.\n/, 'x'),
    fails(
      'publish orders',
      /^error: Line 2: .* The limit is \d+ bytes\.\nStopped after publishing 1 message\./,
      `a\n${'x'.repeat(9_999_000)}\nb\n`,
    ),
    fails('tail ordres', /^error: There is no topic ordres /),
    fails('publish orders --dedup-id d', /several lines.*\nStopped after publishing 0 messages/, 'a\nb\n'),
  ]);
  await project.stack.close();
  assert.match((await tail.ended).err, /\nerror: The local stack has stopped\.\n$/);
  await fails('publish orders x', /has stopped and left .*dev\.env behind\. Start it with/);
  rmSync(project.devEnv);
  await fails('publish orders x', /^error: No local stack was found .* pass --project.* clone.* "npm start"/);
});

test('tail outlasts an injected outage', async (t) => {
  const project = await startProject(t);
  const { child, output } = await project.tail();
  await project.stack.faults.restart('pubsub', { state: 'kept', downMs: 1_000 });
  await until(() => isListening(project.stack.addresses.pubsub));
  await project.run('publish orders after');
  await until(() => output.out !== '' || child.exitCode !== null);
  assert.match(output.out, / after\b/, output.err);
});

test("tail does not wait for Pub/Sub to return if the control port of the folder's dev is closed too", async (t) => {
  const project = await startProject(t, { isHostExported: true });
  const env = readFileSync(project.devEnv, 'utf8');
  writeFileSync(project.devEnv, `${env}LOCAL_STACK_CONTROL=http://127.0.0.1:${await freePort()}\n`);
  const { output } = await project.tail();
  await project.stack.faults.restart('pubsub', { state: 'kept', downMs: 5_000 });
  await until(async () => output.err.includes('error:') || isListening(project.stack.addresses.pubsub));
  assert.match(output.err, /\nerror: The local stack has stopped\.\n$/);
});

test('publish rejects multi-line JSON before it publishes a line', async (t) => {
  const project = await startProject(t);
  for (const input of ['[\r\n{\r\n}]\r\n', '{\n\n  "a": 1\n}']) {
    const { code, err } = await project.run('publish orders', input);
    assert.equal(code, 1);
    assert.match(err, /^error: .*jq -c.*\nStopped after publishing 0 messages/);
  }
});

test('publish sends a lone bracket that starts no JSON document', async (t) => {
  const project = await startProject(t);
  for (const [input, count] of [
    ['{\n', 1],
    ['{\nbroken\n{}', 3],
    ['{}\n{\n[]', 3],
  ] as const) {
    const { out } = await project.run('publish orders', input);
    assert.match(out, new RegExp(`^Published ${count} message`));
  }
});
