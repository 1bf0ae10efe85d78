/** The environment variables that configure a measured program in the same way on both sides of a comparison. */
import type { JsonWebKey } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { StackAddresses } from 'pubsub-guarantees-emulator';
import { formatGoogleKeys } from '../../../tests/src/deployed/front.ts';
import { programPath } from '../build-programs.ts';

export type Environment = Readonly<Record<string, string>>;

export const PROJECT = 'demo-project';
const LOCATION = `projects/${PROJECT}/locations/us-central1`;
export const QUEUE = `${LOCATION}/queues/delay-queue`;
export const WAKE_QUEUE = `${LOCATION}/queues/wake`;
export const AUDIENCE = 'https://service.example';
export const CALLER = `push@${PROJECT}.iam.gserviceaccount.com`;

export const stackEnvironment = ({ pubsub, firestore, tasks }: StackAddresses): Environment => ({
  GOOGLE_CLOUD_PROJECT: PROJECT,
  METADATA_SERVER_DETECTION: 'none',
  PUBSUB_EMULATOR_HOST: pubsub,
  FIRESTORE_EMULATOR_HOST: firestore,
  CLOUD_TASKS_EMULATOR_HOST: tasks,
});

export type SubscriberSetup = Readonly<{
  once?: boolean;
  later?: boolean;
  inOrder?: boolean;
  /** The service's URL, if the subscriber receives pushes. Unless the URL is local, the service verifies tokens. */
  serviceUrl?: string;
}>;

/** `name` is the subscriber's and its subscription's name. */
export function subscriberEnvironment(
  name: string,
  { once, later, inOrder, serviceUrl }: SubscriberSetup,
): Environment {
  const settings = {
    version: 1,
    project: PROJECT,
    firestore: { database: '(default)', prefix: 'pubsub-guarantees' },
    subscribers: {
      [name]: {
        topic: 'orders',
        deadLetterTopic: 'dead-letters',
        once,
        inOrder,
        ...(later && { later, returnTopic: `${name}-return`, returnSubscription: `${name}-return` }),
      },
    },
    delay: { queues: [QUEUE], republisher: { service: 'republisher' } },
    ...(serviceUrl && {
      service: {
        name: 'service',
        url: serviceUrl,
        caller: CALLER,
        ...(inOrder && { wakeQueue: WAKE_QUEUE }),
      },
      runBy: { [name]: 'service' },
    }),
  };
  return { PUBSUB_GUARANTEES: JSON.stringify(settings), SUBSCRIBER: name, ...(once && { ONCE: 'on' }) };
}

export type KeyServer = Readonly<{ environment: Environment; close(): void }>;

/** Serves signing keys in Google's format. A program with `environment` reads them instead of Google's. */
export async function serveKeys({ keys }: Readonly<{ keys: readonly JsonWebKey[] }>): Promise<KeyServer> {
  const { headers, body } = formatGoogleKeys(keys);
  const server = createServer((_, response) => response.writeHead(200, headers).end(body)).listen(
    0,
    '127.0.0.1',
  );
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    environment: {
      NODE_OPTIONS: `--import=${JSON.stringify(programPath('loopback'))}`,
      KEYS_URL: url,
      AUDIENCE,
      CALLER,
      // If the preload stopped working, the request for Google's keys would fail here instead of leaving the machine.
      HTTPS_PROXY: 'http://127.0.0.1:9',
      NO_PROXY: '127.0.0.1',
      no_proxy: '127.0.0.1',
    },
    close: () => server.close().closeAllConnections(),
  };
}
