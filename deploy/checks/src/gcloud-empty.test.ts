/**
 * Tests `deploy/gcloud.sh` in an empty project, where every API is disabled and keeps rejecting calls for a while after
 * it is enabled. The script is also interrupted at each kind of command and rerun.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { EVERYTHING, kindsOf, WITH_APP } from './gcloud-project/failure-points.ts';
import { contents, projects, type Ran } from './gcloud-project/project.ts';

const all = await projects();
after(async () => all.close());
const empty = await all.project(WITH_APP);

const whole = await all.run(EVERYTHING, { state: empty });

test('one run of gcloud.sh creates every resource in an empty project', async () => {
  assert.equal(whole.code, 0, whole.err);
  assert.ok(whole.changes.length > 100);
  const has = Object.keys(await contents(whole.state));
  for (const thing of [
    'database pubsub-guarantees',
    'pubsub subscriptions pay-push',
    'functions orders-once',
    'tasks queues delay',
    'job pay-sweep',
    'value guarantees-redis-url',
    'alert pubsub-guarantees: backlog of pay',
  ]) {
    assert.ok(has.includes(thing), `${thing} is not in ${has.join(', ')}`);
  }
});

test('the script enables the APIs before any other change', () => {
  assert.match(whole.changes[0] ?? '', /^services enable /);
});

test('without --enable-services, the script lists the disabled APIs and changes nothing', async () => {
  const { code, err, changes } = await all.run(
    EVERYTHING.filter((word) => word !== '--enable-services'),
    { state: empty },
  );
  assert.equal(code, 1);
  assert.match(err, /APIs are not enabled: .*firestore.*\. Add --enable-services/);
  assert.deepEqual(changes, []);
});

const sameAs = async (one: Ran, other: Ran, what: string): Promise<void> => {
  assert.deepEqual(await contents(one.state), await contents(other.state), what);
};

test('a second run of gcloud.sh leaves the project unchanged', async () => {
  const again = await all.run(EVERYTHING, { state: whole.state });
  await sameAs(again, whole, 'a second run');
});

// Each case is a separate test, so that it has its own timeout on a busy machine.
describe('an interrupted deployment completes when gcloud.sh is run again', { concurrency: 2 }, () => {
  for (const [number, command] of kindsOf(whole.changes)) {
    test(`rerunning gcloud.sh completes the deployment after a failure at command ${number}, ${command.slice(0, 60)}`, async () => {
      const broken = await all.run(EVERYTHING, { state: empty, failAt: number });
      assert.equal(broken.code, 1, broken.out);
      assert.equal(broken.changes.length, number, `went on after ${command}`);
      const resumed = await all.run(EVERYTHING, { state: broken.state });
      assert.equal(resumed.code, 0, resumed.err);
      await sameAs(resumed, whole, command);
    });
  }
});
