/** Starts a server like a team's own Memorystore: with TLS, a private certificate authority and a password. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePort } from 'pubsub-guarantees-emulator';
import { authority, certificate } from '../deployed/certificates.ts';
import { startRedis } from './redis-server.ts';

export const PASSWORD = 'hunter2/%';

export async function startTlsRedis(t: TestContext, program?: string) {
  const folder = await mkdtemp(join(tmpdir(), 'redis-tls-'));
  t.after(() => rm(folder, { recursive: true, force: true }));
  const [pem, wrongPem] = [await authority(folder, 'own'), await authority(folder, 'wrong')];
  await certificate(folder, 'own', 'server', 'redis', 'IP:127.0.0.1');
  const port = await freePort();
  const settings = {
    port: '0',
    'tls-port': String(port),
    'tls-cert-file': join(folder, 'server.pem'),
    'tls-key-file': join(folder, 'server.key'),
    'tls-auth-clients': 'no',
    requirepass: PASSWORD,
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  t.after((await startRedis(port, flags, program)).close);
  return {
    pem,
    wrongPem,
    pemFile: join(folder, 'own.pem'),
    urlWith: (authorities: string, password = encodeURIComponent(PASSWORD)) =>
      `rediss://:${password}@127.0.0.1:${port}?ssl_ca_data=${authorities}`,
  };
}
