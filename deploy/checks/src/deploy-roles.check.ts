/**
 * Deploys a file and two edits with only the documented roles, with Google's provider and with the real gcloud, against
 * the fake Google APIs.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { DATA_AND_ALERT_CALLS, openPartlyRealProject } from './deploy-command/partly-real-project.ts';
import { backlogReply } from './google/backlogs.ts';
import { enforceRoles, requiredPermissions } from './google/deployer-roles.ts';
import { needsGcloud, needsProvider } from './google/server.ts';

const ADDRESS = "Pat.O'Brien+alerts@demo-project.appspotmail.com";
const FILTER = "filter: 'attributes:paid'";
const READER = 'subscriptions: { invoices: { topic: sales } }';

const configOf = (alerts: string, settings: string, reader = ''): string => `project: demo-project
region: europe-west1
alerts: ${alerts}
desk: true
functions: { unique: { kind: dedup, from: orders, to: sales, ${settings} } }
${reader}
`;

const GUIDE = readFileSync(new URL('../../../docs/deploy/README.md', import.meta.url), 'utf8');
const DOCUMENTED_ROLES = [
  ...GUIDE.matchAll(/^\| (?:Every deployment|Alerts and the dashboard) \|.*/gm),
].flatMap(([row]) => row.match(/(?<=`)\w+\.[\w.]+(?=`)/g) ?? []);

/** `deploy` tolerates the failure of some calls, so the test proves that each of these succeeded. */
const EXPECTED_PERMISSIONS = [
  ...['create', 'update', 'delete'].map((verb) => `monitoring.notificationChannels.${verb}`),
  ...['create', 'list', 'seek', 'delete'].map((verb) => `pubsub.snapshots.${verb}`),
  ...['create', 'list'].map((verb) => `datastore.backupSchedules.${verb}`),
  'monitoring.timeSeries.list',
];
const EXPECTED_CALLS = [
  /^GET \S+\/topics\/sales\/subscriptions /,
  /^PUT \S+\/subscriptions\/invoices .*"pubsub-guarantees-retention":"set"/,
  /^PATCH \S+audit\/fields\/expiresAt .*"ttlConfig"/,
];

describe('the documented roles', { concurrency: true }, () => {
  for (const [tool, choice, needs] of [
    ['terraform', {}, { skip: needsProvider.skip || needsGcloud.skip }],
    ['gcloud', { with: 'gcloud' }, needsGcloud],
  ] as const) {
    test(`let ${tool} manage alerts.email, backups and backlogs`, needs, async (t) => {
      const deny = enforceRoles(DOCUMENTED_ROLES);
      const { apis, project } = await openPartlyRealProject(
        t,
        tool,
        DATA_AND_ALERT_CALLS,
        (call) => deny(call) ?? backlogReply(call, { invoices: 0 }),
      );
      const list = (kind: string) =>
        [...apis.resources].flatMap(([key, each]) => (key.includes(`/${kind}/`) ? [each] : []));
      const deploy = async (config: string, options: Parameters<typeof project.deploy>[1] = {}) => {
        const { code, output } = await project.deploy(config, { ...choice, ...options, yes: true });
        assert.deepEqual(apis.calls.filter(deny).flatMap(requiredPermissions), []);
        assert.equal(code, 0, output.slice(-3_000));
        assert.doesNotMatch(output, /you lack/);
        const channels = list('notificationChannels');
        const names = channels.map(({ name }) => name);
        assert.notDeepEqual(list('alertPolicies'), []);
        for (const policy of list('alertPolicies'))
          assert.deepEqual(policy['notificationChannels'] ?? [], names);
        return channels.map(({ name, type, labels, enabled }) => ({ name, type, labels, enabled }));
      };

      const [created] = await deploy(configOf('{ email: on-call@demo-project.appspotmail.com }', '', READER));
      assert.partialDeepStrictEqual(created, {
        type: 'email',
        labels: { email_address: 'on-call@demo-project.appspotmail.com' },
        enabled: true,
      });
      assert.deepEqual(
        await deploy(configOf(`{ email: ${ADDRESS} }`, FILTER, READER), { retire: ['unique'] }),
        [{ ...created, labels: { email_address: ADDRESS } }],
      );
      const withoutReader = { retire: ['subscriptions/invoices'], accept: ['topics/sales'] };
      assert.deepEqual(await deploy(configOf('{ channels: [] }', FILTER), withoutReader), []);

      const succeeded = apis.calls.filter(({ status }) => status === 200);
      const used = new Set(succeeded.flatMap(requiredPermissions));
      const lines = succeeded.map(({ method, path, body }) => `${method} ${path} ${JSON.stringify(body)}`);
      assert.deepEqual(
        [
          ...EXPECTED_PERMISSIONS.filter((permission) => !used.has(permission)),
          ...EXPECTED_CALLS.filter((pattern) => !lines.some((line) => pattern.test(line))),
        ],
        [],
      );
      assert.deepEqual(apis.strays, []);
    });
  }
});
