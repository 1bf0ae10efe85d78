/** A loopback server that stands in for Stripe, OpenAI and AWS, and the real SDKs that call it. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { TestContext } from 'node:test';
import { GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import OpenAI from 'openai';
import Stripe from 'stripe';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const HOST = '127.0.0.1';
export const FAILURES = ['refused', 'reset', 429, 500, 503] as const;
export type Status = (typeof FAILURES)[number] | 200;

/** The SDKs' own retries are off, because they wait in real time. They end with the same errors. */
const CLIENTS = {
  Stripe(port: number) {
    const options = { host: HOST, port, protocol: 'http', maxNetworkRetries: 0, telemetry: false } as const;
    const stripe = new Stripe('sk_test_dummy', options);
    return () => stripe.paymentIntents.create({ amount: 100, currency: 'eur' });
  },
  OpenAI(port: number) {
    const openai = new OpenAI({ apiKey: 'dummy', baseURL: `http://${HOST}:${port}/v1`, maxRetries: 0 });
    return () => openai.chat.completions.create({ model: 'model', messages: [] });
  },
  AWS(port: number) {
    const sts = new STSClient({
      endpoint: `http://${HOST}:${port}`,
      region: 'us-east-1',
      credentials: { accessKeyId: 'dummy', secretAccessKey: 'dummy' },
      defaultsMode: 'standard',
      maxAttempts: 1,
    });
    return () => sts.send(new GetCallerIdentityCommand());
  },
};
export type Sdk = keyof typeof CLIENTS;
export const SDKS = Object.keys(CLIENTS) as readonly Sdk[];

function respond(request: IncomingMessage, response: ServerResponse, status: number): void {
  const isAws = request.url === '/';
  const code = status === 429 ? 'Throttling' : 'ServiceUnavailable';
  const [success, failure] = isAws
    ? [
        '<GetCallerIdentityResponse><GetCallerIdentityResult/></GetCallerIdentityResponse>',
        `<ErrorResponse><Error><Code>${code}</Code><Message>Try later.</Message></Error></ErrorResponse>`,
      ]
    : ['{"id":"1"}', '{"error":{"type":"api_error","message":"Try later."}}'];
  response.writeHead(status, {
    'content-type': isAws ? 'text/xml' : 'application/json',
    connection: 'close',
  });
  response.end(status === 200 ? success : failure);
}

/** Returns a function that calls the server once with the SDK. `readStatus` decides how the server behaves. */
export async function startProvider(t: TestContext, sdk: Sdk, readStatus: () => Status) {
  const server = createServer((request, response) =>
    request.resume().once('end', () => {
      const status = readStatus();
      if (typeof status === 'number') respond(request, response, status);
      else request.socket.resetAndDestroy();
    }),
  );
  // The idle connection below must stay open.
  server.headersTimeout = server.requestTimeout = 0;
  await once(server.listen(0, HOST), 'listening');
  const { port } = server.address() as AddressInfo;
  // A client's port refuses connections. Unlike the port of a closed server, no other program can take it.
  const idle = connect({ port, host: HOST, localAddress: HOST });
  await once(idle, 'connect');
  t.after(() => {
    idle.destroy();
    server.close().closeAllConnections();
  });
  const [callServer, callClosedPort] = [CLIENTS[sdk](port), CLIENTS[sdk](Number(idle.localPort))];
  return (): Promise<unknown> => (readStatus() === 'refused' ? callClosedPort() : callServer());
}
