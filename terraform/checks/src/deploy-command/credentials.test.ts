/** Tests the credentials and endpoints of the REST calls and the doctor of `deploy`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { googleApis } from '../google/server.ts';

const source = (path: string): string => JSON.stringify(new URL(`../../../../${path}`, import.meta.url));

async function run(program: string, env: NodeJS.ProcessEnv): Promise<string> {
  const setup = `import { GoogleProject } from ${source('emulator/src/commands/deploy/google/google-project.ts')};
    const google = new GoogleProject('demo-project');`;
  const args = ['--conditions=source', '--input-type=module', '-e', setup + program];
  return (await promisify(execFile)(process.execPath, args, { env, cwd: env['HOME'] })).stdout;
}

test("with an access token, the doctor reads Terraform's endpoints and does not change the exit code", async (t) => {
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
    `import { runDoctor } from ${source('emulator/src/commands/deploy/doctor.ts')};
    import { runDeployDoctor } from ${source('shared/src/cli/firestore-desk.ts')};
    console.log('exit code', await runDoctor(runDeployDoctor, 'guarantees.json', google, false));`,
    apis.environment,
  );
  assert.match(output, /billing does not exist.*exit code 0/s);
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
