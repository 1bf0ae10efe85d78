/** Starts a local stack that stores its dead letters, with a Desk instance and clients for the benchmark. */
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { PubSub } from '@google-cloud/pubsub';
import { parseDescription, perform } from 'pubsub-guarantees/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';
import { PROGRAM_PRELOAD, type Toolkit, until } from 'pubsub-guarantees-emulator';
import { beside, FLAGS } from '../later/child-process.ts';

export type Rig = Awaited<ReturnType<typeof startRig>>;
export type PlanReport = Readonly<{
  id: string;
  state: string;
  counts: Readonly<Record<'pending' | 'done', number>>;
}>;

const ACTOR = { name: 'benchmark', how: 'script', role: 'operator' } as const;

export async function startRig() {
  // The servers run in a child process, so that they do not share an event loop and heap with the measuring clients.
  const { ready, close } = await beside<Toolkit['addresses']>(new URL('./serve.ts', import.meta.url));
  const toolkit = { addresses: ready, close };
  const { control, project, ...addresses } = toolkit.addresses;
  const described = await (await fetch(`${control}/guarantees.json`)).text();
  Object.assign(process.env, {
    PUBSUB_EMULATOR_HOST: addresses.pubsub,
    FIRESTORE_EMULATOR_HOST: addresses.firestore,
    METADATA_SERVER_DETECTION: 'none',
    DESK_DESCRIPTION: described,
  });
  const desk = openDesk(parseDescription(described), { environment: process.env });
  const pubsub = new PubSub({ projectId: project });
  /** Maps each message's data to the arrival times of the copies that `dedup` forwarded. */
  const effects = new Map<string, number[]>();
  const subscription = pubsub.subscription('dedup-out-sub').on('message', (message) => {
    effects.set(String(message.data), [...(effects.get(String(message.data)) ?? []), performance.now()]);
    message.ack();
  });
  return {
    toolkit,
    desk,
    pubsub,
    effects,
    repeats: () => [...effects.values()].filter((copies) => copies.length > 1).length,
    ask: async <Result = PlanReport>(name: string, input: object = {}) =>
      (await perform(desk, ACTOR, name, input)).result as Result,
    publish: (topic: string, data: string, attributes = {}) =>
      desk.publisher.publish({ topic, data: Buffer.from(data), attributes }),
    close: async () => {
      await subscription.close();
      await Promise.all([desk.close(), pubsub.close()]);
      await toolkit.close();
    },
  };
}

/**
 * Starts the `dead-letters` function, which stores dead letters and runs plans. It uses the environment variables that
 * `startRig` sets.
 */
export async function startFunction(port: number): Promise<ChildProcess> {
  const framework = fileURLToPath(
    new URL('main.js', import.meta.resolve('@google-cloud/functions-framework')),
  );
  const source = fileURLToPath(new URL('../../../functions', import.meta.url));
  const flags = ['--target=dead-letters', `--source=${source}`, `--port=${port}`];
  const child = spawn(process.execPath, [...FLAGS, `--import=${PROGRAM_PRELOAD}`, framework, ...flags], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  await until(
    () => fetch(`http://127.0.0.1:${port}`).then(Boolean, () => false),
    () => 'the function listens',
  );
  return child;
}
