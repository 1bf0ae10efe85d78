import assert from 'node:assert/strict';
import { test } from 'node:test';
import { errorToCheckResult } from './doctor.ts';
import { sendWithQuotaProject } from './quota-project.ts';
import { googleCloud } from './rest-cloud.ts';

/**
 * Makes one API request for the project `shop` against a fake Google API. `denials` maps each quota project that the
 * fake rejects to the error reason it returns.
 */
async function read(login: string | undefined, denials: Readonly<Record<string, string>> = {}) {
  const charged: string[] = [];
  const send = sendWithQuotaProject(
    'shop',
    async () => new Headers(login === undefined ? {} : { 'x-goog-user-project': login }),
    async (_, { headers }) => {
      const project = new Headers(headers).get('x-goog-user-project') ?? 'none';
      charged.push(project);
      const reason = denials[project];
      const error = { message: `${reason} in ${project}`, details: [{ reason }] };
      return reason === undefined ? Response.json({}) : Response.json({ error }, { status: 403 });
    },
  );
  const { status, text, remedy } = await googleCloud(send)
    .read('policy', 'projects/shop')
    .then(() => ({ status: 'ok', text: '', remedy: '' }), errorToCheckResult);
  return { outcome: `${charged.join(', ')}: ${status}`, report: `${text} ${remedy}` };
}

test("Desk uses the deployment's project as its quota project, instead of the project of the credentials", async () => {
  assert.equal((await read('other', { other: 'SERVICE_DISABLED' })).outcome, 'shop: ok');
});

test("Desk falls back to the credentials' quota project if Google rejects the deployment's project", async () => {
  for (const shop of ['USER_PROJECT_DENIED', 'SERVICE_DISABLED'])
    assert.equal((await read('other', { shop })).outcome, 'shop, other: ok');
});

test('with a service account, Desk sends a quota project only after a request without it is rejected', async () => {
  assert.equal((await read(undefined, { shop: 'USER_PROJECT_DENIED' })).outcome, 'none: ok');
  assert.equal((await read(undefined, { none: 'SERVICE_DISABLED' })).outcome, 'none, shop: ok');
});

test('if Google rejects both quota projects, Desk reports the error that the user can fix', async () => {
  const viewer = await read('other', { shop: 'USER_PROJECT_DENIED', other: 'SERVICE_DISABLED' });
  assert.equal(viewer.outcome, 'shop, other: fail');
  assert.match(viewer.report, /SERVICE_DISABLED in other Enable the API .* quota project/);
  const denied = await read('other', { shop: 'IAM_PERMISSION_DENIED', other: 'SERVICE_DISABLED' });
  assert.equal(denied.outcome, 'shop, other: skipped');
  const desk = await read(undefined, { none: 'IAM_PERMISSION_DENIED', shop: 'USER_PROJECT_DENIED' });
  assert.match(desk.report, /^No permission .* IAM_PERMISSION_DENIED/);
});

test('a read advises a login only if the token service rejects the credentials', async () => {
  for (const status of [400, 503]) {
    const error = Object.assign(new Error('no token'), { status });
    const send = sendWithQuotaProject(
      'shop',
      () => Promise.reject(error),
      () => assert.fail('sent'),
    );
    await assert.rejects(
      googleCloud(send).read('policy', 'projects/shop'),
      status === 400 ? /no token.*gcloud auth application-default login/ : error,
    );
  }
});
