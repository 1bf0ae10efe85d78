/** Upgrades a deployment whose team has followed the previous release's production checklist. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { DATA_AND_ALERT_CALLS, openPartlyRealProject } from './deploy-command/partly-real-project.ts';
import { assertKeepsData, deployPrevious } from './upgrade.ts';

const P = 'projects/demo-project';
const DATABASE = `firestore/${P}/databases/pubsub-guarantees`;

const configOf = (channel: string): string => `project: demo-project
region: europe-west1
alerts: { channels: [${channel}] }
desk: true
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique, memory: 1Gi }
subscriptions:
  invoices: { topic: orders-unique }
  mailer: { topic: orders-unique }
`;

const CREATE_CHANNEL = `gcloud beta monitoring channels create --type=email --display-name=On-call \\
  --channel-labels=email_address=on-call@example.com --format='value(name)'`;

/** The backups and `mailer` have retentions that `deploy` never chooses, so that a reset shows. */
const MANUAL_COMMANDS = `
schedule=$(gcloud firestore backups schedules list --database=pubsub-guarantees --format='value(name.basename())')
gcloud firestore backups schedules update --database=pubsub-guarantees --backup-schedule="$schedule" --retention=14w
gcloud firestore databases update --database=pubsub-guarantees --enable-pitr
gcloud pubsub topics update orders --message-retention-duration=7d
gcloud pubsub subscriptions update invoices --retain-acked-messages
gcloud pubsub subscriptions update mailer --message-retention-duration=14d`;

const MANUAL_SETTINGS = {
  [DATABASE]: { pointInTimeRecoveryEnablement: 'POINT_IN_TIME_RECOVERY_ENABLED' },
  [`pubsub/${P}/topics/orders`]: { messageRetentionDuration: '604800s' },
  [`pubsub/${P}/subscriptions/invoices`]: { messageRetentionDuration: '2678400s', retainAckedMessages: true },
  [`pubsub/${P}/subscriptions/mailer`]: { messageRetentionDuration: '1209600s' },
};

/** The real gcloud makes the manual changes, also if Terraform deploys. */
export async function checkChecklistUpgrade(
  t: TestContext,
  tool?: Readonly<{ with: 'gcloud' }>,
): Promise<void> {
  const { apis, project } = await openPartlyRealProject(t, tool?.with ?? 'terraform', DATA_AND_ALERT_CALLS);
  const runByHand = async (commands: string): Promise<string> => {
    const env = { ...apis.environment, PATH: process.env['PATH'] };
    return (await promisify(execFile)('sh', ['-ec', commands], { env })).stdout.trim();
  };
  const list = (collections: string) =>
    [...apis.resources].filter(([key]) => new RegExp(`/(${collections})/`).test(key));
  const listHandMade = () => list('backupSchedules|notificationChannels');

  const channel = await runByHand(CREATE_CHANNEL);
  await deployPrevious(project, configOf(channel), tool);
  await runByHand(MANUAL_COMMANDS);
  const handMade = structuredClone(listHandMade());
  assert.equal(handMade.length, 2);

  const deploy = async (): Promise<void> => {
    const { code, output } = await project.deploy(configOf(channel), { ...tool, yes: true });
    assert.equal(code, 0, output);
    assert.deepEqual(output.match(/[Ww]arning:.*|.*outside Terraform.*|create +daily backups.*/g), null);
    assert.deepEqual(listHandMade(), handMade);
    assert.partialDeepStrictEqual(Object.fromEntries(apis.resources), MANUAL_SETTINGS);
    assert.notDeepEqual(list('alertPolicies'), []);
    for (const [key, policy] of list('alertPolicies'))
      assert.deepEqual(policy['notificationChannels'], [channel], key);
  };
  await assertKeepsData(apis, deploy);

  const upgraded = structuredClone(apis.resources);
  await assertKeepsData(apis, deploy);
  assert.deepEqual(apis.resources, upgraded);
  assert.deepEqual(apis.strays, []);
}
