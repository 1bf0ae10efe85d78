/** Chooses the Pub/Sub server for `publish` and `tail`: the local stack, unless the user names a project. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import type { PubSub } from '@google-cloud/pubsub';
import { hostAndPort } from '../core/options.ts';
import { type Environment, optional } from '../environment/index.ts';
import { readText } from '../input/index.ts';
import { fullTopicName } from '../publish/topic-name.ts';
import { CommandError } from './usage.ts';

const HOST_VARIABLE = 'PUBSUB_EMULATOR_HOST';
const START_HINT = 'Start it with "npx pubsub-guarantees dev"';
const CONNECT_TIMEOUT_MS = 3_000;
/** https://grpc.io/docs/guides/status-codes/ */
export const NOT_FOUND = 5;

export type TopicRequest = Readonly<{ topic: string; project: string | undefined }>;

export type TopicTarget = Readonly<{
  client: PubSub;
  /** The full name. */
  topic: string;
  /** The topic and its server, for messages to the user. */
  label: string;
  /** The message for a topic that does not exist. */
  notFound: string;
  /** Resolves to true if the server is a local stack that no longer accepts connections. */
  hasStopped(): Promise<boolean>;
}>;

/** Throws CommandError if there is no project and no running stack. */
export async function openTarget({ topic, project }: TopicRequest): Promise<TopicTarget> {
  const devEnvironment =
    project === undefined && !optional(process.env, HOST_VARIABLE) ? await readDevEnvironment() : undefined;
  const environment = devEnvironment ?? process.env;
  const emulatorHost = optional(environment, HOST_VARIABLE);
  if (emulatorHost === undefined && project === undefined)
    throw new CommandError(
      `No local stack is running for this folder. ${START_HINT}, or pass --project to use Google Cloud.`,
    );
  if (emulatorHost !== undefined) {
    if (devEnvironment === undefined && !(await isListening(emulatorHost)))
      throw new CommandError(
        `No local stack is running at ${emulatorHost} (${HOST_VARIABLE}). ${START_HINT}, or unset the variable.`,
      );
    // Google's client would otherwise wait for a metadata server, although an emulator needs no credentials.
    process.env['METADATA_SERVER_DETECTION'] ??= 'none';
  }
  const projectId = project ?? optional(environment, 'GOOGLE_CLOUD_PROJECT') ?? 'demo-project';
  const label = `${topic} ${emulatorHost === undefined ? `in project ${projectId}` : `on the local stack (${emulatorHost})`}`;
  const advice =
    emulatorHost === undefined
      ? 'Check the name and the project.'
      : 'Check the name, or add it under "topics" in pubsub-guarantees.yaml and restart "dev".';
  const { pubsubClient } = await import('../publish/pubsub.ts');
  return {
    client: pubsubClient({ projectId, emulatorHost }),
    topic: fullTopicName(topic, projectId),
    label,
    notFound: `There is no topic ${label}. ${advice}`,
    hasStopped: async () => emulatorHost !== undefined && !(await isListening(emulatorHost)),
  };
}

/** Returns undefined if no `devEnvironment` has left its file. Throws CommandError if that `devEnvironment` has stopped. */
export async function readDevEnvironment(): Promise<Environment | undefined> {
  const file = findDevEnv(process.cwd());
  if (file === undefined) return undefined;
  const environment = parseEnv(readText(file));
  const host = optional(environment, HOST_VARIABLE);
  if (host === undefined) return undefined;
  if (await isListening(host)) return environment;
  throw new CommandError(`The local stack at ${host} has stopped and left ${file} behind. ${START_HINT}.`);
}

function findDevEnv(folder: string): string | undefined {
  const file = join(folder, '.pubsub-guarantees', 'dev.env');
  if (existsSync(file)) return file;
  // The stack of an enclosing project is not this project's stack.
  const isSearchBoundary = existsSync(join(folder, 'pubsub-guarantees.yaml')) || dirname(folder) === folder;
  return isSearchBoundary ? undefined : findDevEnv(dirname(folder));
}

async function isListening(address: string): Promise<boolean> {
  const { host, port } = hostAndPort(HOST_VARIABLE, address);
  const socket = connect({ host: host.replaceAll(/[[\]]/g, ''), port });
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
