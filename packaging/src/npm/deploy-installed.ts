/**
 * Deploys an installed project with Terraform and Google's provider against the stand-in for Google's APIs. It then does
 * the work of Google's build on the uploaded archives, and runs the result.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { objectOf, stringOf } from '../../../deploy/checks/src/google/call.ts';
import { type GoogleApis, googleApis } from '../../../deploy/checks/src/google/server.ts';
import { env, run, temporaryFolder } from '../projects/project.ts';
import { type BuildVariables, replayBuild } from '../shapes/google-build.ts';
import type { Program } from './program.ts';

type Container = Readonly<{
  image: string;
  command?: readonly string[];
  env: readonly Readonly<{ name: string; value?: string }>[];
}>;
type CloudRunService = Readonly<{ uri: string; template: Readonly<{ containers: readonly [Container] }> }>;

const COMMAND = 'node_modules/.bin/pubsub-guarantees';
const SERVICES = 'run/projects/demo-project/locations/europe-west1/services';

const serviceOf = ({ resources }: GoogleApis, name: string): CloudRunService =>
  (resources.get(`${SERVICES}/${name}`) ??
    assert.fail(`${name} was not deployed`)) as unknown as CloudRunService;

/** `project` is as `init` left it. With `withDesk`, Desk's pages are deployed and started too. */
export async function checkDeploy(t: TestContext, project: string, withDesk: boolean): Promise<void> {
  const apis: GoogleApis = await googleApis(
    // The doctor waits until each sweep has run, and the stand-in runs none.
    ({ api, method, path }) => {
      const job = api === 'cloudscheduler' && method === 'GET' && apis.resources.get(`${api}/${path}`);
      return job ? [200, { ...job, lastAttemptTime: new Date().toISOString() }] : undefined;
    },
    { newProject: true },
  );
  t.after(async () => apis.close());
  const file = join(project, 'pubsub-guarantees.yaml');
  const original = readFileSync(file, 'utf8');
  const edited = original
    .replace('my-project', 'demo-project')
    .replace('example.com', 'demo-project.appspotmail.com')
    .replaceAll(/^# (?=project|region|alerts)/gm, '')
    .replace(/^# republisher:.*(\{ createApp.*\}).*/m, 'republisher: $1');
  writeFileSync(
    file,
    withDesk ? `${edited}desk: { users: [on-call@demo-project.appspotmail.com] }\n` : edited,
  );
  writeFileSync(join(project, '.env.local'), 'PASSWORD=secret\n');

  // The modules run `sleep` to wait for IAM grants.
  const stubs = temporaryFolder('stubs');
  writeFileSync(join(stubs, 'sleep'), '#!/bin/sh\n', { mode: 0o755 });
  const variables = {
    ...apis.environment,
    GOOGLE_APPLICATION_CREDENTIALS: undefined,
    PATH: `${stubs}${delimiter}${env['PATH']}`,
  };
  const output = await run(project, COMMAND, ['deploy', '--yes'], variables);
  assert.deepEqual(apis.strays, []);
  assert.doesNotMatch(output, /warning:|Run your own code/i);
  const { uri } = serviceOf(apis, 'worker');
  assert.ok(output.includes(`worker: ${uri} (private)\n    runs as worker-run@`), output);
  for (const id of ['billing', 'billing-return']) {
    const { pushConfig } = apis.resources.get(`pubsub/projects/demo-project/subscriptions/${id}`) ?? {};
    assert.equal(objectOf(pushConfig)['pushEndpoint'], `${uri}/push?subscription=${id}`);
  }

  await checkWorker(t, project, apis);
  if (withDesk) await checkDesk(t, apis);
  writeFileSync(file, original);
}

/** Builds the archive that a service's image was built from. Returns a function that starts the service's process. */
async function buildImage(t: TestContext, { calls, resources }: GoogleApis, { image, command }: Container) {
  const { tags } =
    [...resources.values()].find(({ uri }) => uri === image) ?? assert.fail(`${image} is no digest`);
  const taggedImage = image.replace(/@.*/, `:${(tags as readonly string[])[0]}`);
  const build = calls.find(
    ({ path, body }) => path.endsWith('builds:submit') && body['imageUri'] === taggedImage,
  );
  const object = stringOf(objectOf(build?.body['storageSource'])['object']);
  const upload = calls.find(({ method, query }) => method === 'POST' && query.get('name') === object)?.upload;
  const folder = temporaryFolder('upload');
  const archive = join(folder, 'source.tar.gz');
  writeFileSync(archive, upload ?? assert.fail(`${image} was not built from an upload`));
  assert.doesNotMatch(await run(folder, 'tar', ['-tzf', archive]), /^\.env|tfstate|node_modules/m);
  const requested = objectOf(objectOf(build?.body['buildpackBuild'])['environmentVariables']);
  const built = await replayBuild(archive, {
    ...(requested as BuildVariables),
    // Google's build could not reach a local repository.
    npm_config_allow_git: 'none',
    // A cached list of versions may be older than the lock file.
    npm_config_prefer_offline: 'false',
  });
  const name = command?.[0]?.replace('/cnb/process/', '') ?? 'web';
  return (variables: NodeJS.ProcessEnv): Program => built.start(t, name, variables);
}

const waitFor = async (program: Program, condition: () => boolean | Promise<boolean>): Promise<unknown> => {
  const output = (): string => `${program.lines.join('\n')}\n${program.errors()}`;
  return until(() => (program.hasEnded() ? assert.fail(output()) : condition()), output, 200);
};

const statusOf = async (url: string): Promise<number | undefined> =>
  fetch(url, { headers: { connection: 'close' } }).then(
    ({ status }) => status,
    () => undefined,
  );

async function checkWorker(t: TestContext, project: string, apis: GoogleApis): Promise<void> {
  const start = await buildImage(t, apis, serviceOf(apis, 'worker').template.containers[0]);
  const stack = await startDevStack(loadConfig(join(project, 'pubsub-guarantees.yaml')), {
    portBase: 0,
    services: { ports: { worker: await freePort() } },
  });
  t.after(async () => stack.close());
  const variables = stack.serviceEnvironment('worker');
  const worker = start(variables);
  await waitFor(worker, async () => (await statusOf(`http://127.0.0.1:${variables['PORT']}/`)) !== undefined);

  const call = async (path: string, body?: object): Promise<Response> =>
    fetch(
      `${stack.environment['LOCAL_STACK_CONTROL']}${path}`,
      body && { method: 'POST', body: JSON.stringify(body) },
    );
  const messages = Object.entries({
    'step 2': { sequenceKey: 's', sequence: '2' },
    'step 1': { sequenceKey: 's', sequence: '1' },
    delayed: { delay: '3600' },
    twice: { dedupId: 'a' },
  }).map(([text, attributes]) => ({ data: btoa(text), attributes }));
  await call('/v1/projects/demo-project/topics/orders:publish', { messages: [...messages, messages.at(-1)] });
  const handled = (): string[] => worker.lines.flatMap((line) => /^billing got: (.*)$/.exec(line)?.[1] ?? []);
  await waitFor(worker, async () => {
    const { pubsub } = (await (await call('/state')).json()) as {
      pubsub: { backlog: number; outstanding: number };
    };
    return pubsub.backlog + pubsub.outstanding === 0 && handled().length >= 3;
  });
  assert.deepEqual(
    handled().filter((text) => text !== 'twice'),
    ['step 1', 'step 2'],
  );
  await call('/clock/advance', { by: '61m' });
  await waitFor(worker, () => handled().includes('delayed'));
  assert.equal(handled().length, 4);
  await worker.stop();
}

async function checkDesk(t: TestContext, apis: GoogleApis): Promise<void> {
  const [container] = serviceOf(apis, 'desk-operate').template.containers;
  const start = await buildImage(t, apis, container);
  const deployed = Object.fromEntries(container.env.map(({ name, value }) => [name, value]));
  const port = await freePort();
  const desk = start({ ...apis.environment, ...deployed, PORT: String(port), DESK_HOSTS: '127.0.0.1' });
  await waitFor(desk, async () => (await statusOf(`http://127.0.0.1:${port}/desk/`)) === 401);
  await desk.stop();
}
