/**
 * Tests that the planned Redis URL, password and certificates let the function's client connect to a real Redis server
 * with TLS and a password. The client runs in a child process, because Node reads extra CA certificates only at
 * startup.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import { freePort } from 'pubsub-guarantees-emulator';
import { at } from './facts/values.ts';
import { readPlan } from './plans.ts';
import { authority, certificate } from '../../../tests/src/deployed/certificates.ts';
import { claimWith } from './tls-claims.ts';

const PASSWORD = 'a-password';
const lacks = ['redis-server', 'openssl'].filter(
  (name) => spawnSync(name, [name === 'openssl' ? 'version' : '--version']).status !== 0,
);
const skip = lacks.length > 0 && `not on the path: ${lacks.join(', ')}`;

describe('a function verifies the TLS certificate of its Redis server', { skip }, () => {
  let folder: string;
  let ports: Readonly<Record<string, number>>;
  const ends: (() => Promise<void>)[] = [];

  const redis = async (name: string): Promise<number> => {
    const port = await freePort();
    const files = { cert: `${name}.pem`, key: `${name}.key`, 'ca-cert': 'google.pem' };
    const tls = Object.entries(files).flatMap(([what, file]) => [`--tls-${what}-file`, join(folder, file)]);
    const own = [
      '--port',
      '0',
      '--tls-port',
      String(port),
      '--bind',
      '127.0.0.1',
      '--tls-auth-clients',
      'no',
    ];
    const server = spawn('redis-server', [
      ...own,
      ...tls,
      '--requirepass',
      PASSWORD,
      '--save',
      '',
      '--dir',
      folder,
    ]);
    ends.push(async () => {
      const exited = once(server, 'exit');
      if (server.kill('SIGKILL')) await exited;
    });
    for await (const line of createInterface({ input: server.stdout }))
      if (/ready to accept connections/i.test(line)) return port;
    throw new Error('redis-server ended before it was ready');
  };

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'redis-tls-'));
    const [google, next] = [await authority(folder, 'google'), await authority(folder, 'next')];
    // Writes both CA certificates into one file, as the Terraform module does during a CA rotation.
    await writeFile(join(folder, 'both.pem'), [next, google].join('\n'));
    await certificate(folder, 'google', 'named', 'redis', 'IP:127.0.0.1');
    await certificate(folder, 'google', 'common', '127.0.0.1', 'DNS:redis.example');
    await certificate(folder, 'google', 'other', 'redis', 'DNS:redis.example');
    ports = { named: await redis('named'), common: await redis('common'), other: await redis('other') };
  });
  after(async () => {
    for (const end of ends) await end();
    await rm(folder, { recursive: true, force: true });
  });

  /**
   * Writes a deduplication claim to Redis, using the function's variables from the plan and secrets in the Terraform
   * module's format.
   */
  async function claimed(server: string, authorities: string | undefined): Promise<string> {
    const { resources } = await readPlan('redis');
    const planned = resources.find(
      ({ type, values }) => type === 'google_cloudfunctions2_function' && values['name'] === 'orders-once',
    );
    const variables = at(planned?.values, 'service_config', 'environment_variables') as Record<
      string,
      string
    >;
    assert.equal(variables['NODE_EXTRA_CA_CERTS'], '/etc/redis/ca.pem');
    return claimWith({
      ...variables,
      NODE_EXTRA_CA_CERTS: authorities === undefined ? '' : join(folder, authorities),
      REDIS_URL: `rediss://:${PASSWORD}@127.0.0.1:${ports[server]}`,
    });
  }

  // The cases run concurrently, because each rejected connection takes the full claim timeout.
  test('a function connects to Redis only if the certificate has a trusted CA and matches the address', async () => {
    const [own, both, common, none, commonOfNone, other] = await Promise.all([
      claimed('named', 'google.pem'),
      claimed('named', 'both.pem'),
      // This certificate has the address only as its common name, which Node rejects by default.
      claimed('common', 'google.pem'),
      claimed('named', undefined),
      claimed('common', undefined),
      claimed('other', 'google.pem'),
    ]);
    assert.deepEqual([own, both, common], ['claimed', 'claimed', 'claimed']);
    for (const untrusted of [none, commonOfNone]) {
      assert.match(untrusted ?? '', /^STORE_UNAVAILABLE \| .*certificate/);
    }
    assert.match(other ?? '', /^STORE_UNAVAILABLE \| .*does not match certificate/);
  });
});
