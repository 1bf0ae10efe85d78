/** Tests a second deployment after an edit, with the fake gcloud. gcloud-edits.check.ts tries many more edits. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { contents, projects } from './gcloud-project/project.ts';
import { withFakeGcloud } from './gcloud-project/user-project.ts';

const CHANNEL = 'projects/demo-project/notificationChannels/1';
const MEMORY_ALERT = 'alert pubsub-guarantees: memory';

test('deploy follows a file that renames its function and drops Desk and its channel', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  for (const name of WITH_APIS) writeFileSync(join(state, name), '0');
  const deploy = async (name: string, keys: string, retire: readonly string[]): Promise<string> => {
    const config = `project: demo-project\nregion: europe-west1\nfunctions: { ${name}: { kind: fifo, from: orders, to: sorted } }\n${keys}`;
    const { code, output } = await project.deploy(config, { with: 'gcloud', yes: true, retire });
    assert.equal(code, 0, output);
    return output;
  };
  const charted = 'old.reader: { topic: sorted }';
  await deploy(
    'parcels',
    `desk: true\nalerts: { channels: [${CHANNEL}] }\nsubscriptions: { ${charted} }`,
    [],
  );
  const before = await contents(state);
  const output = await deploy(
    'ledger',
    `desk: false\nalerts: { channels: [] }\nsubscriptions: { ${charted}, parcels: { topic: sorted } }`,
    ['parcels'],
  );

  await t.test('the new function gets a second shared alert with the same channel', async () => {
    const after = await contents(state);
    assert.equal(after[MEMORY_ALERT], before[MEMORY_ALERT]);
    assert.match(after[`${MEMORY_ALERT}#`]!, /notificationChannels\/1\n.*service_name = \(\\"ledger\\"\)/);
  });

  await t.test("the retired function's sweep is deleted with its alert", () => {
    assert.deepEqual(list().match(/^(job|alert) .*-sweep$/gm), [
      'alert pubsub-guarantees: no desk-worker-sweep',
      'alert pubsub-guarantees: no ledger-sweep',
      'job desk-worker-sweep',
      'job ledger-sweep',
    ]);
  });

  await t.test("the plan names Desk's worker, the channel and the stale dashboard", () => {
    assert.match(output, /keep +function desk-worker/);
    assert.match(output, /keep +the existing alerts' notification channels/);
    assert.match(output, /keep +the dashboard, which does not show ledger, the subscription parcels\./);
  });

  await t.test("a team's own job that takes the retired sweep's name is kept", async () => {
    writeFileSync(join(state, 'job parcels-sweep'), '--description=Expires abandoned parcels\n');
    await deploy(
      'ledger',
      `desk: false\nalerts: { channels: [] }\nsubscriptions: { ${charted}, parcels: { topic: sorted } }`,
      [],
    );
    assert.match(list(), /^job parcels-sweep$/m);
  });
});

test('the script only warns if it cannot read or extend a shared alert', async (t) => {
  const all = await projects();
  t.after(all.close);
  const args = ['--function=once:dedup:orders:unique', '--no-desk'];
  const { state } = await all.run(args, { state: await all.project(WITH_APIS) });
  writeFileSync(
    join(state, MEMORY_ALERT),
    `${(await contents(state))[MEMORY_ALERT]!.replace('once', 'other')}\n`,
  );
  for (const [command, warning] of [
    ['create', /warning: The alert "memory" does not watch once/],
    ['list --project=demo-project --format=value[', /warning: Cannot check that the existing alerts/],
  ] as const) {
    const faults = { ASKED: `alpha monitoring policies ${command}`, REFUSAL: 'PERMISSION_DENIED' };
    const { code, err } = await all.run(args, { state, faults });
    assert.equal(code, 0, err);
    assert.match(err, warning);
  }
});

for (const platform of ['app-engine', 'cloud-run']) {
  test(`on ${platform}, the republisher keeps the topic of a function that a run omits`, async (t) => {
    const all = await projects();
    t.after(all.close);
    let state = await all.project(WITH_APIS);
    const deploy = async (option: string, environment = {}): Promise<string | undefined> => {
      const ran = await all.run([option, `--republisher=${platform}`, '--no-desk', '--no-monitoring'], {
        state,
        environment,
      });
      assert.equal(ran.code, 0, ran.err);
      ({ state } = ran);
      const file =
        platform === 'cloud-run'
          ? 'run republisher'
          : `app version republisher ${readFileSync(join(state, 'app traffic republisher'), 'utf8').trim()}`;
      return /ALLOWED_TOPICS(?:=|: ")([^;"]*)/.exec(readFileSync(join(state, file), 'utf8'))?.[1];
    };
    const later = '--function=later:delay:orders:due';
    await deploy('--function=remind:delay:requests:reminders');
    assert.equal(await deploy(later), 'due,reminders');
    assert.equal(
      await deploy(later, { GUARANTEES_CONFIG_CHECKED: '1' }),
      'due',
      '`deploy` retires the topic',
    );
  });
}
