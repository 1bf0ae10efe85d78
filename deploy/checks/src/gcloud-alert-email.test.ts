/** Tests `alerts.email`, and the rule that a file says whom its alerts notify, with the fake gcloud. */
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { withFakeGcloud } from './deploy-command/without-desk.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\n';
const FILE = `${PLACE}functions: { sorter: { kind: fifo, from: orders, to: sales } }\nsubscriptions: { invoices: { topic: sales } }\n`;
const YES = { with: 'gcloud', yes: true } as const;
const DRY_RUN = { with: 'gcloud', dryRun: true } as const;
const DESTROY = { with: 'gcloud', destroy: true, input: 'demo-project\n' } as const;
const CHANNELS = 'projects/demo-project/notificationChannels';

test('deploy rejects a file that does not say whom the alerts notify, before any change', async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const before = list();
  for (const [keys, options] of [
    ['', YES],
    ['', DRY_RUN],
    ['alerts: { queueDepth: 5 }', { yes: true }],
  ] as const) {
    const { code, output } = await project.deploy(FILE + keys, options);
    assert.equal(code, 1, output);
    assert.match(output, /whom the alerts notify.*email: you@example.com.*channels: \[].*alerts: false/);
  }
  assert.equal(list(), before);

  await t.test('an offline dry run lists the key among its steps', async () => {
    const { code, output } = await project.deploy(FILE, DRY_RUN, { CLOUDSDK_AUTH_ACCESS_TOKEN: '' });
    assert.equal(code, 0, output);
    assert.match(output, /Before you deploy:.*whom the alerts notify/s);
  });

  await t.test('--destroy does not need the key', async () => {
    const { code, output } = await project.deploy(FILE, DESTROY);
    assert.equal(code, 0, output);
  });
});

test('deploy gives existing alerts the channel of alerts.email', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const deploy = async (alerts: string, options: Parameters<typeof project.deploy>[1] = YES) => {
    const { code, output } = await project.deploy(`${FILE}alerts: ${alerts}`, options);
    assert.equal(code, 0, output);
    return output;
  };
  const read = (name: string): string => readFileSync(join(state, name), 'utf8');
  const channelsOfAlerts = () => [
    ...new Set(
      list()
        .match(/^alert .*/gm)
        ?.map((name) => /^--notification-channels=(.*)/m.exec(read(name))?.[1]),
    ),
  ];
  const listChannels = () => list().match(/^channel .*/gm);
  // The team's own channel has the same title and address.
  const ownChannel =
    '--display-name=pubsub-guarantees\n--channel-labels=email_address=first@demo-project.appspotmail.com\n';
  writeFileSync(join(state, 'channel 1'), ownChannel);

  await deploy('{ channels: [] }');
  assert.deepEqual(channelsOfAlerts(), ['']);
  await deploy('{ email: first@demo-project.appspotmail.com }');
  assert.deepEqual(channelsOfAlerts(), [`${CHANNELS}/100`]);
  assert.match(read('channel 100'), /email_address=first@demo-project.appspotmail.com/);

  await t.test('a new address updates the channel in place', async () => {
    await deploy(`{ email: second@demo-project.appspotmail.com, channels: [${CHANNELS}/1] }`);
    assert.deepEqual(listChannels(), ['channel 1', 'channel 100']);
    assert.match(read('channel 100'), /email_address=second@demo-project.appspotmail.com/);
    assert.equal(read('channel 1'), ownChannel);
    assert.deepEqual(channelsOfAlerts(), [`${CHANNELS}/1,${CHANNELS}/100`]);
  });

  await t.test('a second run changes the channel only if it was disabled', async () => {
    assert.doesNotMatch(
      await deploy('{ email: second@demo-project.appspotmail.com }'),
      /channels (create|update)/,
    );
    appendFileSync(join(state, 'channel 100'), '--no-enabled\n');
    await deploy('{ email: second@demo-project.appspotmail.com }');
    assert.doesNotMatch(read('channel 100'), /--no-enabled/);
  });

  await t.test('removing the address deletes its channel', async () => {
    const output = await deploy('{ channels: [] }');
    assert.match(output, /delete +notification channel for second@demo-project.appspotmail.com/);
    assert.doesNotMatch(output, /keep +the existing alerts' notification channels/);
    assert.deepEqual(listChannels(), ['channel 1']);
  });

  await t.test("--destroy deletes the channel, and keeps the team's own", async () => {
    await deploy('{ email: first@demo-project.appspotmail.com }');
    await deploy('{ email: first@demo-project.appspotmail.com }', DESTROY);
    assert.deepEqual(listChannels(), ['channel 1']);
  });
});
