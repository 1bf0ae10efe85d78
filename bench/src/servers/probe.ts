/**
 * Checks that a server is ready by making its cheapest call. An error response also shows that it is ready, so the
 * requested resource does not need to exist.
 */
import { connect } from 'node:net';
import { Client, credentials, status } from '@grpc/grpc-js';

export type Probe = Readonly<{ method: string; resource: string }>;

export const PUBSUB: Probe = { method: '/google.pubsub.v1.Publisher/ListTopics', resource: 'projects/p' };
export const FIRESTORE: Probe = {
  method: '/google.firestore.v1.Firestore/BeginTransaction',
  resource: 'projects/p/databases/(default)',
};
export const TASKS: Probe = {
  method: '/google.cloud.tasks.v2.CloudTasks/GetQueue',
  resource: 'projects/p/locations/us-central1/queues/q',
};

export async function answers({ method, resource }: Probe, port: number): Promise<boolean> {
  // Checks the port first, because a gRPC channel waits a second before it retries a refused connection.
  if (!(await accepts(port))) return false;
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  const code = await new Promise<number>((resolve) => {
    client.makeUnaryRequest(
      method,
      fieldOne,
      (bytes) => bytes,
      resource,
      { deadline: Date.now() + 2_000 },
      (error) => resolve(error === null ? status.OK : error.code),
    );
  });
  client.close();
  return code !== status.UNAVAILABLE && code !== status.DEADLINE_EXCEEDED;
}

/** Encodes a request that contains only a resource name. All three probe requests have the name in protobuf field 1. */
function fieldOne(text: string): Buffer {
  const bytes = Buffer.from(text, 'utf8');
  return Buffer.concat([Buffer.from([0x0a, bytes.length]), bytes]);
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1' });
    const answer = (yes: boolean) => (): void => {
      socket.destroy();
      resolve(yes);
    };
    socket.once('connect', answer(true)).once('error', answer(false));
  });
}
