/** Adds the packed toolkit to each kind of project, and follows it from `init` to a running image. */
import assert from 'node:assert/strict';
import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { CONFIG_FILE, loadConfig } from '../../../deploy/src/config/index.ts';
import { isPortListening } from '../../../emulator/src/stack/child.ts';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { postDuringShutdown } from '../in-flight.ts';
import { type Program, startProgram } from '../npm/program.ts';
import { devEnvironment, outputOf, whileRunning } from '../projects/dev.ts';
import { copyProject, env, run, tarballs, temporaryFolder } from '../projects/project.ts';
import { type Image, replayPackage } from './google-build.ts';
import { installManager, readManifest } from './package-managers.ts';
import { type Shape, SHAPES } from './shapes.ts';

type Project = Shape & Readonly<{ root: string; folder: string; cli: string; PATH: string }>;

const GATE_SHAPES = ['tsc', 'turborepo'];
/** Larger than the default body limit of every framework. */
const PADDING = 'x'.repeat(2 * 1_048_576);

async function install(name: string, shape: Shape): Promise<Project> {
  const root = copyProject(name);
  const folder = join(root, shape.packageFolder);
  await run(root, 'git', ['init']);
  writeFileSync(
    join(root, '.gitignore'),
    `node_modules\ngenerated\n.next\n.turbo\n${shape.uploadsOutput ? '' : 'dist\n'}`,
  );
  const PATH = await installManager(shape.manager, readManifest(root));
  const { library, emulator } = await tarballs();
  for (const tarball of [library, emulator]) cpSync(tarball, join(folder, basename(tarball)));
  await run(folder, 'npm', [
    'pkg',
    'set',
    `dependencies.pubsub-guarantees=file:./${basename(library)}`,
    `devDependencies.pubsub-guarantees-emulator=file:./${basename(emulator)}`,
  ]);
  await run(root, shape.manager, ['install'], { PATH });
  const cli = join(shape.manager === 'pnpm' ? folder : root, 'node_modules/.bin/pubsub-guarantees');
  return { ...shape, root, folder, cli, PATH };
}

/** Afterwards, the project has the fixture's config file again, unless it keeps the new file. */
async function checkInit({
  root,
  folder,
  cli,
  PATH,
  manager,
  script,
  keepsInitConfig,
}: Project): Promise<void> {
  const file = join(folder, CONFIG_FILE);
  const config = readFileSync(file, 'utf8');
  rmSync(file);
  const manifest = readManifest(folder);
  await run(folder, cli, ['init'], { PATH });
  assert.deepEqual(readManifest(folder), manifest);
  if (script !== undefined) await run(root, manager, ['run', script], { PATH });
  // A source file outside `src` would move the compiler's output.
  assert.deepEqual(globSync('dist/**/main.js', { cwd: folder }), [
    ...new Set(config.match(/dist\/main\.js/g)),
  ]);
  if (keepsInitConfig) return;
  // Tests listen only on the loopback address.
  writeFileSync(file, config.replaceAll('0.0.0.0', '127.0.0.1').replaceAll('next start', '$& -H 127.0.0.1'));
}

async function publish(stack: NodeJS.ProcessEnv, topic: string, body: object): Promise<void> {
  const url = `${stack['LOCAL_STACK_CONTROL']}/v1/projects/${stack['GOOGLE_CLOUD_PROJECT']}/topics/${topic}:publish`;
  const messages = [{ data: btoa(JSON.stringify(body)) }];
  const response = await fetch(url, { method: 'POST', body: JSON.stringify({ messages }) });
  assert.equal(response.status, 200, await response.text());
}

const hasLogged = (program: Program, text: string): boolean => outputOf(program).includes(text);
const waitForLog = (program: Program, text: string): Promise<unknown> =>
  whileRunning(program, () => hasLogged(program, text));

async function checkDev(t: TestContext, { root, folder, cli, PATH, topic, handler }: Project): Promise<void> {
  const file = join(root, handler.file);
  const source = readFileSync(file, 'utf8');
  const dev = startProgram(t, ['dev', '--port-base', '0'], { cwd: folder, env: { ...env, PATH } }, cli);
  try {
    await waitForLog(dev, 'Ready.');
    for (const name of Object.keys(loadConfig(join(folder, CONFIG_FILE)).services))
      await whileRunning(dev, () => new RegExp(`${name} +Listening on`).test(outputOf(dev)));
    const stack = devEnvironment(folder);
    await publish(stack, topic, { id: 'first' });
    await waitForLog(dev, `${handler.finished} first`);
    writeFileSync(file, source.replace(handler.finished, 'edited'));
    // The old code may handle messages until the restart, so keep publishing.
    await whileRunning(
      dev,
      async () => {
        await publish(stack, topic, { id: 'second' });
        return hasLogged(dev, 'edited second');
      },
      1_000,
    );
  } finally {
    await dev.stop();
    writeFileSync(file, source);
  }
}

async function startImage(t: TestContext, { folder, service }: Project, image: Image) {
  const port = await freePort();
  const stack = await startDevStack(loadConfig(join(folder, CONFIG_FILE)), {
    portBase: 0,
    services: { ports: { [service]: port } },
  });
  t.after(() => stack.close());
  return { port, stack, program: image.start(t, service, stack.serviceEnvironment(service)) };
}

async function checkPublishDuringShutdown(t: TestContext, project: Project, image: Image): Promise<void> {
  const { port, program } = await startImage(t, project, image);
  let stopped: Promise<unknown> | undefined;
  try {
    await whileRunning(program, () => isPortListening(port), 100);
    const url = `http://127.0.0.1:${port}${project.publishPath}`;
    const { status } = await postDuringShutdown(url, { id: 'late' }, () => (stopped = program.stop()));
    assert.equal(status, 200, outputOf(program));
  } finally {
    await (stopped ?? program.stop());
  }
}

async function checkImage(t: TestContext, project: Project, image: Image): Promise<void> {
  const { topic, handler } = project;
  const { port, stack, program } = await startImage(t, project, image);
  try {
    await whileRunning(program, () => isPortListening(port), 100);
    await publish(stack.environment, topic, { id: 'large', padding: PADDING });
    await waitForLog(program, `${handler.finished} large`);
    await publish(stack.environment, topic, { id: 'last' });
    await waitForLog(program, `${handler.started} last`);
    assert.ok(!hasLogged(program, `${handler.finished} last`), 'The push ended before SIGTERM.');
  } finally {
    await program.stop();
  }
  // A container ends with its first process, so a child that outlives it has not drained.
  assert.equal(await isPortListening(port), false, 'The server did not receive SIGTERM.');
  assert.ok(hasLogged(program, `${handler.finished} last`), outputOf(program));
  await until(
    async () => {
      const response = await fetch(`${stack.environment['LOCAL_STACK_CONTROL']}/state`);
      const { pubsub, tasks } = JSON.parse(await response.text());
      return pubsub.backlog + pubsub.outstanding + tasks.pending === 0;
    },
    'the push is acknowledged without a retry',
    100,
  );
}

suite('the toolkit works in an existing project', { concurrency: 2 }, () => {
  for (const [name, shape] of Object.entries(SHAPES)) {
    test(name, GATE_SHAPES.includes(name) ? {} : fullOnly, async (t) => {
      const project = await install(name, shape);
      await t.test('its own build passes after init', () => checkInit(project));
      await t.test('dev handles a message, and runs the new code after an edit', (each) =>
        checkDev(each, project),
      );
      let image: Image | undefined;
      await t.test("the archive builds by Google's steps", async () => {
        const out = temporaryFolder('package');
        if (shape.uploadsOutput) writeFileSync(join(project.folder, 'dist/main.js'), "throw 'stale output';");
        await run(project.folder, project.cli, ['package', '--out', out], { PATH: project.PATH });
        image = await replayPackage(out);
      });
      await t.test("the Procfile's command handles a push, and drains on SIGTERM", (each) =>
        checkImage(each, project, image ?? assert.fail('The build failed.')),
      );
      if (shape.publishPath === undefined) return;
      await t.test('a running request can publish after SIGTERM', (each) =>
        checkPublishDuringShutdown(each, project, image ?? assert.fail('The build failed.')),
      );
    });
  }
});
