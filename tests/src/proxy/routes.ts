/** The two routes from the topic `orders` to a push endpoint, on the local stack and with processes that can be killed. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { programPath } from '../../../deploy/src/assets.ts';
import { project } from '../../../emulator/src/commands/dev/fixture.ts';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { isPortListening } from '../../../emulator/src/stack/child.ts';
import { end, NODE, type Program, startProgram } from '../support/child-processes.ts';

/** `restart` sends SIGKILL, and resolves when a new process listens. */
type Restartable = Readonly<{ restart: () => Promise<void> }>;
type Server = Restartable & Readonly<{ url: string; lines: () => string[] }>;

/** Starts the stack and the program between the topic and the endpoint's `url`. */
export type Route = (t: TestContext, url: string) => Promise<Restartable & Readonly<{ stack: DevStack }>>;

async function startServer(t: TestContext, file: string, env: NodeJS.ProcessEnv): Promise<Server> {
  const runs: Program[] = [];
  const kill = (): Promise<unknown> => Promise.all(runs.map(({ child }) => end(child)));
  t.after(kill);
  async function restart(): Promise<void> {
    await kill();
    const run = startProgram([...NODE, file], { env: { ...process.env, ...env } });
    runs.push(run);
    await until(
      () => {
        assert.equal(run.child.exitCode, null, run.stderr());
        return isPortListening(Number(env['PORT']));
      },
      `${file} listens`,
      50,
    );
  }
  await restart();
  return { restart, url: `http://127.0.0.1:${env['PORT']}`, lines: () => runs.flatMap((run) => run.lines()) };
}

export const startEndpoint = async (t: TestContext): Promise<Server> =>
  startServer(t, join(import.meta.dirname, 'printing-endpoint.ts'), { PORT: String(await freePort()) });

async function startStack(t: TestContext, yaml: string): Promise<DevStack> {
  const config = loadConfig(project(t, yaml).path('pubsub-guarantees.yaml'));
  const stack = await startDevStack(config, { services: {} });
  t.after(() => stack.close());
  return stack;
}

export const throughProxy: Route = async (t, url) => {
  const stack = await startStack(
    t,
    `
subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  billing-in: { url: "https://billing.example", dev: "${url}", subscribers: [billing], env: { HANDLER_TIMEOUT: 30s } }
`,
  );
  const proxy = await startServer(t, programPath('proxy'), {
    ...stack.serviceEnvironment('billing-in'),
    PUSH_URL: url,
  });
  stack.pushHolds.release(proxy.url);
  return { stack, restart: proxy.restart };
};

export const throughPipeline: Route = async (t, url) => {
  const stack = await startStack(t, 'functions: { sorter: { kind: pipeline, from: orders, to: sorted } }');
  const { control, project: id } = stack.addresses;
  const created = await fetch(`${control}/v1/projects/${id}/subscriptions/billing`, {
    method: 'PUT',
    body: JSON.stringify({
      topic: `projects/${id}/topics/sorted`,
      enableMessageOrdering: true,
      ackDeadlineSeconds: 60,
      retryPolicy: { minimumBackoff: '10s', maximumBackoff: '600s' },
      pushConfig: { pushEndpoint: url },
    }),
  });
  assert.ok(created.ok, await created.text());
  return {
    stack,
    async restart() {
      await stack.functions.kill();
      await stack.functions.start();
    },
  };
};
