/** Tests that `deploy/gcloud.sh` changes only the App Engine versions that belong to the republisher. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { addVersion, contents, type Faults, projects, type Ran } from './gcloud-project/project.ts';

const ARGS = ['--function=later:delay:orders:due', '--app-engine-service=default', '--no-monitoring'];
const REPUBLISHER = ['ALLOWED_TOPICS=due', 'DEAD_LETTER_TOPIC'];
const service = 'default';

const all = await projects();
after(async () => all.close());

async function deployOver(variables: readonly string[]): Promise<Ran> {
  const state = await all.project(WITH_APIS);
  await addVersion(state, { service, id: 'live', variables, serves: true });
  return all.run(ARGS, { state });
}

test('the script stops if the App Engine service runs another program', async () => {
  // `DEAD_LETTER_TOPIC` is not enough to identify a republisher, because a subscriber that delays messages sets it too.
  const { code, err, changes } = await deployOver(['DEAD_LETTER_TOPIC']);
  assert.deepEqual([code, changes], [1, []]);
  assert.match(err, /service default runs another program \(version live\)/);
});

test('only an app without a service gets a stub in default, and the republisher gets its own service', async () => {
  const args = ['--function=later:delay:orders:due', '--no-monitoring'];
  const deployedServices = async (faults: Faults): Promise<readonly string[]> => {
    const { code, err, state } = await all.run(args, { state: await all.project(WITH_APIS), faults });
    assert.equal(code, 0, err);
    return Object.entries(await contents(state))
      .filter(([name]) => name.startsWith('app service '))
      .map(([name, text]) => `${name}${text.includes('PUBSUB_GUARANTEES_STUB') ? ' (stub)' : ''}`);
  };
  assert.deepEqual(await deployedServices({}), ['app service republisher']);
  assert.deepEqual(
    await deployedServices({ ASKED: 'app services describe', REFUSAL: 'NOT_FOUND: Could not find Service.' }),
    ['app service default (stub)', 'app service republisher'],
  );
});

test("a deployment replaces the stub, and restores the republisher's traffic after a rollback", async () => {
  const first = await deployOver(['PUBSUB_GUARANTEES_STUB']);
  assert.equal(first.code, 0, first.err);
  const traffic = async ({ state }: Ran) => (await contents(state))['app traffic default'] ?? '';
  const deployed = await traffic(first);
  assert.match(deployed, /v[0-9a-f]{12}/);
  await addVersion(first.state, { service, id: 'older', variables: REPUBLISHER, serves: true });
  assert.equal(await traffic(await all.run(ARGS, { state: first.state })), deployed);
});

test('cleanup keeps the four newest idle republisher versions and every version of other programs', async () => {
  const state = await all.project(WITH_APIS);
  for (const [index, id] of ['f', 'b', 'e', 'a', 'd', 'c'].entries()) {
    await addVersion(state, { service, id, variables: REPUBLISHER, age: index + 2, serves: id === 'f' });
  }
  await addVersion(state, { service, id: 'new-site', variables: [], age: 1 });
  await addVersion(state, { service, id: 'old-site', variables: [], age: 9 });
  const ran = await all.run(ARGS, { state });
  assert.equal(ran.code, 0, ran.err);
  const left = Object.keys(await contents(ran.state)).flatMap(
    (name) => /^app version default (.*)/.exec(name)?.[1] ?? [],
  );
  assert.match(left.join(), /^a,b,e,f,new-site,old-site,v[0-9a-f]{12}$/);

  const denied = await all.run(ARGS, {
    state,
    faults: { ASKED: 'app versions delete', REFUSAL: 'PERMISSION_DENIED' },
  });
  assert.equal(denied.code, 0, denied.err);
  assert.match(denied.err, /warning: Cannot delete old versions/);
});
