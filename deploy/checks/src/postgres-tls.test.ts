/**
 * Tests that the function's client can write a deduplication claim with the Cloud SQL variables and secrets of the
 * Terraform plan. It uses a real Postgres that requires TLS and a password. For IAM login, the password is a token from
 * a fake metadata server. Cloud SQL would verify that token with IAM.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chown, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { Pool } from 'pg';
import { migrateClaims } from 'pubsub-guarantees/dedup/postgres';
import { postgresBinaries, startPostgres } from 'pubsub-guarantees-emulator';
import { unprivileged } from '../../../emulator/src/postgres/postgres-server.ts';
import { at, text } from './facts/values.ts';
import { environmentOf, functions } from './planned-functions.ts';
import { CASES, readPlan } from './plans.ts';
import { authority, certificate } from '../../../tests/src/deployed/certificates.ts';
import { claimWith } from './tls-claims.ts';

const TOKEN = 'a-token';
const PASSWORDS = {
  'orders-once-run@demo-project.iam': TOKEN,
  functions: CASES['postgres-password']?.variables['password'],
};
const [binaries] = postgresBinaries();
const skip =
  (binaries === undefined || spawnSync('openssl', ['version']).status !== 0) &&
  'it needs Postgres and openssl';

/**
 * Starts Postgres with the claims table and the plans' users. As in Cloud SQL, its certificate names the instance but
 * no IP address.
 */
async function startInstance(t: TestContext, folder: string): Promise<number> {
  await certificate(folder, 'own', 'server', 'demo-project:guarantees', 'DNS:instance.example');
  await writeFile(join(folder, 'hba'), 'host all postgres all trust\nhostssl all all all password\n');
  const owner = unprivileged();
  if (owner !== undefined)
    for (const name of ['.', ...(await readdir(folder))])
      await chown(join(folder, name), owner.uid, owner.gid);
  const server = await startPostgres(binaries!, {
    ssl: 'on',
    ssl_cert_file: join(folder, 'server.pem'),
    ssl_key_file: join(folder, 'server.key'),
    hba_file: join(folder, 'hba'),
  });
  t.after(async () => server.close());
  const admin = new Pool(server.config);
  await admin.query('create database guarantees');
  for (const [user, password] of Object.entries(PASSWORDS))
    await admin.query(`create user "${user}" password '${password}'`);
  const pool = new Pool({ ...server.config, database: 'guarantees' });
  await migrateClaims(pool, { grants: Object.keys(PASSWORDS) });
  await Promise.all([admin.end(), pool.end()]);
  return server.port;
}

async function startMetadata(t: TestContext): Promise<number> {
  const server = createServer(({ url = '' }, response) => {
    response.setHeader('Metadata-Flavor', 'Google');
    response.end(
      /token.*sqlservice\.login/.test(url) ? JSON.stringify({ access_token: TOKEN, expires_in: 3_600 }) : '',
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

test('a function connects with IAM or a password, and rejects a certificate from an untrusted CA', {
  skip,
}, async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'postgres-tls-'));
  t.after(async () => rm(folder, { recursive: true }));
  for (const name of ['own', 'other']) await authority(folder, name);
  const [port, metadata] = [await startInstance(t, folder), await startMetadata(t)];

  const claim = async (plan: string, trusted: string): Promise<string> => {
    const { resources } = await readPlan(plan);
    const planned = functions(resources)[0]!;
    const variables = environmentOf(planned);
    const volume = at(planned.values, 'service_config', 'secret_volumes');
    const mounted = `${text(at(volume, 'mount_path'))}/${text(at(volume, 'versions', 'path'))}`;
    const secret = resources.find(({ address }) => address.includes('secret_version.url'));
    return claimWith({
      ...variables,
      POSTGRES_URL: (variables['POSTGRES_URL'] ?? text(secret?.values['secret_data']))
        .replace('10.0.0.4:5432', `127.0.0.1:${port}`)
        .replace(mounted, join(folder, trusted)),
      GCE_METADATA_HOST: `127.0.0.1:${metadata}`,
      METADATA_SERVER_DETECTION: 'assume-present',
    });
  };
  assert.equal(await claim('postgres', 'own.pem'), 'claimed');
  assert.equal(await claim('postgres-password', 'own.pem'), 'claimed');
  assert.match(await claim('postgres', 'other.pem'), /^STORE_UNAVAILABLE \| .*certificate/);
});
