/** Runs the restore guide's commands with the real gcloud, as an operator who pastes every block despite its errors. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { stringOf } from './google/call.ts';
import { googleApis, needsGcloud } from './google/server.ts';

const GUIDE = readFileSync(new URL('../../../docs/incidents/firestore-restored.md', import.meta.url), 'utf8');
const DATABASES = 'projects/demo-project/databases';
const LIVE = `${DATABASES}/pubsub-guarantees`;
const COMMANDS = [...GUIDE.matchAll(/```sh\n(.*?)```/gs)]
  .flatMap(([, code = '']) => (code.includes('databases restore') ? code : []))
  .join('\n')
  .replaceAll('PROJECT', 'demo-project');

for (const [backup, expected] of [
  ['usable', 'restored'],
  ['unusable', 'unchanged'],
]) {
  test(
    `if the backup is ${backup}, the restore guide leaves the database ${expected}`,
    needsGcloud,
    async (t) => {
      const apis = await googleApis(({ path, body }) => {
        if (!path.endsWith(':restore')) return undefined;
        if (backup === 'unusable') return [400, { error: { code: 400, status: 'FAILED_PRECONDITION' } }];
        const name = `${DATABASES}/${stringOf(body['databaseId'])}`;
        if (apis.resources.has(`firestore/${name}`))
          return [409, { error: { code: 409, status: 'ALREADY_EXISTS' } }];
        apis.resources.set(`firestore/${name}`, { name, uid: 'restored' });
        return [200, { name: `${name}/operations/restore`, done: true, response: {} }];
      });
      t.after(async () => apis.close());
      apis.resources.set(`firestore/${LIVE}`, {
        name: LIVE,
        uid: 'unchanged',
        deleteProtectionState: 'DELETE_PROTECTION_ENABLED',
      });
      const env = { PATH: process.env['PATH'], ...apis.environment, CLOUDSDK_CORE_DISABLE_PROMPTS: '1' };
      await once(spawn('bash', ['-c', `sleep() { :; }\n${COMMANDS}`], { env, stdio: 'ignore' }), 'exit');
      assert.equal(apis.resources.get(`firestore/${LIVE}`)?.['uid'], expected);
    },
  );
}
