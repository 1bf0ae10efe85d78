/** Tests the credentials and endpoints of the REST calls and the doctor of `deploy`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { googleApis } from '../google/server.ts';

const source = (path: string): string => JSON.stringify(new URL(`../../../../${path}`, import.meta.url));

async function run(program: string, env: NodeJS.ProcessEnv): Promise<string> {
  const setup = `import { GoogleProject } from ${source('deploy/src/deploy/google/google-project.ts')};
    const google = new GoogleProject('demo-project');`;
  const args = ['--conditions=source', '--input-type=module', '-e', setup + program];
  return (await promisify(execFile)(process.execPath, args, { env, cwd: env['HOME'] })).stdout;
}

test("with an access token, the doctor reads Terraform's endpoints and a failed check fails the run", async (t) => {
  const apis = await googleApis();
  t.after(async () => apis.close());
  const billing = {
    topic: 'orders',
    subscription: 'billing',
    returnTopic: 'billing-return',
    deadLetterTopic: 'dead',
    once: true,
    inOrder: true,
  };
  const app = { version: 2, firestore: { database: 'shop', prefix: 'shop' }, subscribers: { billing } };
  const description = { version: 1, project: 'demo-project', functions: [], app };
  writeFileSync(join(apis.environment['HOME']!, 'guarantees.json'), JSON.stringify(description));
  const output = await run(
    `import { runDoctor } from ${source('deploy/src/deploy/doctor.ts')};
    import { runDeployDoctor } from ${source('shared/src/cli/firestore-desk.ts')};
    console.log('exit code', await runDoctor(runDeployDoctor, 'guarantees.json', google, false));`,
    apis.environment,
  );
  assert.match(output, /billing does not exist.*exit code 1/s);
  assert.doesNotMatch(output, /could not run/);
  assert.deepEqual(apis.strays, []);
});

test('REST calls use one token of the account in GOOGLE_IMPERSONATE_SERVICE_ACCOUNT', async (t) => {
  const requests: string[] = [];
  const server = createServer(({ url, headers }, response) => {
    requests.push(`${url} ${headers.authorization}`);
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ accessToken: 'of-ci', expireTime: new Date(Date.now() + 3_600_000) }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const apis = await googleApis();
  t.after(async () => (server.close(), apis.close()));
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/`;
  await run("await Promise.all([google.get('run', 'build'), google.get('run', 'build')]);", {
    ...apis.environment,
    NO_PROXY: '127.0.0.1',
    GOOGLE_IMPERSONATE_SERVICE_ACCOUNT: 'ci@example.com',
    GOOGLE_IAM_CREDENTIALS_CUSTOM_ENDPOINT: endpoint,
    GOOGLE_CLOUD_RUN_V2_CUSTOM_ENDPOINT: endpoint,
  });
  assert.deepEqual(requests, [
    '/v1/projects/-/serviceAccounts/ci@example.com:generateAccessToken Bearer made-up-token',
    '/v2/build Bearer of-ci',
    '/v2/build Bearer of-ci',
  ]);
  assert.deepEqual(apis.strays, []);
});

/**
 * Starts a token service that returns each refresh token as the access token, except for `expired` and `blocked`.
 * `logIn` writes a workforce login, because that type names its token service.
 */
async function startTokenService(t: TestContext) {
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const token = new URLSearchParams(body).get('refresh_token');
      response.setHeader('content-type', 'application/json');
      if (token === 'expired') return response.writeHead(400).end('{"error":"invalid_grant"}');
      if (token === 'blocked') return response.writeHead(403).end('{}');
      return response.end(JSON.stringify({ access_token: token, expires_in: 3600 }));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const apis = await googleApis();
  t.after(async () => (server.close(), apis.close()));
  const home = apis.environment['HOME']!;
  const logIn = (refresh_token: string, place = refresh_token) => {
    const token_url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const type = 'external_account_authorized_user';
    const key = JSON.stringify({ type, client_id: 'a', client_secret: 'b', refresh_token, token_url });
    const folder = join(home, place);
    const file = join(folder, 'application_default_credentials.json');
    mkdirSync(folder, { recursive: true });
    writeFileSync(file, key);
    return { folder, file, key };
  };
  return { logIn, home, environment: { ...apis.environment, CLOUDSDK_CONFIG: '', NO_PROXY: '127.0.0.1' } };
}

const forEachEnvironment = (rows: readonly NodeJS.ProcessEnv[], statement: string): string =>
  `const original = process.env;
  for (const row of ${JSON.stringify(rows)}) { process.env = { ...original, ...row }; ${statement} }`;

test('the doctor skips the stores if its login has expired or cannot be found', async (t) => {
  const { logIn, home, environment } = await startTokenService(t);
  const expired = logIn('expired', '.config/gcloud');
  const rows = [
    {},
    { GOOGLE_APPLICATION_CREDENTIALS: expired.file },
    { CLOUDSDK_CONFIG: home },
    { CLOUDSDK_CONFIG: logIn('valid').folder },
    { CLOUDSDK_CONFIG: logIn('blocked').folder },
    { GOOGLE_APPLICATION_CREDENTIALS: 'missing.json' },
  ];
  const output = await run(
    `import { runDoctor } from ${source('deploy/src/deploy/doctor.ts')};
    ${forEachEnvironment(rows, "console.log(await runDoctor(async (_, { skipsStores }) => Number(!skipsStores), 'guarantees.json', google, false));")}`,
    environment,
  );
  assert.deepEqual(output.match(/^\d$/gm), ['0', '0', '0', '1', '1', '1']);
});

test("REST calls use Terraform's identity without a warning", async (t) => {
  const { logIn, environment } = await startTokenService(t);
  logIn('home', '.config/gcloud');
  const { folder, file, key } = logIn('other');
  const rows = [
    {},
    { CLOUDSDK_CONFIG: folder },
    { GOOGLE_APPLICATION_CREDENTIALS: file },
    { GOOGLE_CREDENTIALS: file },
    { GOOGLE_CREDENTIALS: key },
  ];
  const output = await run(
    `import { findTerraformCredentials } from ${source('deploy/src/deploy/google/credentials.ts')};
    console.warn = console.log;
    ${forEachEnvironment(rows, 'console.log(await findTerraformCredentials()());')}`,
    { ...environment, GOOGLE_OAUTH_ACCESS_TOKEN: '' },
  );
  assert.equal(output, 'home\nhome\nother\nother\nother\n');
});
