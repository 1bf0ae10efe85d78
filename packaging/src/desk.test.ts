import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { DESK } from './deployables.ts';
import { deployedFiles, writePackage } from './package.ts';
import { started } from './start-packaged.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url)).replace(/\/$/, '');

test('packaged Desk starts, rejects unauthenticated requests and exits on SIGTERM', async (t) => {
  await mkdir(join(ROOT, 'packaging/dist'), { recursive: true });
  const out = await mkdtemp(join(ROOT, 'packaging/dist/desk-'));
  t.after(() => rm(out, { recursive: true, force: true }));
  const { folder } = await writePackage(await deployedFiles(ROOT, DESK), DESK.name, out);
  const env = {
    DESK_DESCRIPTION: '{"version":1,"project":"shop","functions":[]}',
    DESK_HOSTS: '127.0.0.1',
    IAP_AUDIENCE: '/projects/1/apps/shop',
  };
  const desk = await started({ folder, env });
  t.after(desk.close);
  const { status, text } = await desk.post('/desk/api/v1/outbox/resume', '{}');
  assert.equal(status, 401, text);
  assert.equal((await desk.signal('SIGTERM')).code, 0);
});
