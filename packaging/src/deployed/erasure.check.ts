/** Erases customers under the complete example's roles, and under the operator's roles of docs/operate/data.md. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import type { PlanReport } from '../../../shared/src/desk/actions/plan-report.ts';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { type Planned, record } from '../../../deploy/checks/src/plans.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { openOutbox } from '../../../tests/src/outbox/postgres-fixture.ts';
import {
  needsPostgres,
  postgresBinaries,
  startPostgres,
} from '../../../tests/src/support/postgres-server.ts';
import { startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';
import { readProgram } from './planned-programs.ts';

const CLI = join(import.meta.dirname, '../../../shared/src/cli.ts');
const ROLES = [
  'datastore.user',
  'monitoring.viewer',
  'pubsub.viewer',
  'cloudtasks.viewer',
  'cloudtasks.taskDeleter',
];
const CAUSE_BY_MISSING_ROLE = {
  'cloudtasks.viewer': /unread.*lacks cloudtasks\.tasks\.list/,
  'cloudtasks.taskDeleter': /failed.*lacks cloudtasks\.tasks\.delete/,
  'datastore.user': /lacks datastore\.entities/,
};
/** The schedule has a task too. */
const EVERY_PLACE = { 'outbox-row': 1, schedule: 1, task: 2, held: 1, payload: 1, 'dead-letter': 1 };
const CUSTOMERS = { ofWorker: 1, ofOperator: 2, kept: 3, inPostgres: 4, denied: 5 };

/** Applies a plan on a clock that leaves no time to run it, or commits an outbox row for each customer. */
const HELPER = `import { FieldValue, Firestore } from '@google-cloud/firestore';
import { parseDescription, perform } from 'pubsub-guarantees/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';

const [action, ...operands] = process.argv.slice(2);
const description = parseDescription(process.env.DESK_DESCRIPTION);
if (action === 'apply') {
  const desk = openDesk(description);
  let elapsedMs = 0;
  const hurried = { ...desk, clock: { ...desk.clock, monotonic: () => (elapsedMs += 60_000) } };
  await perform(hurried, { name: 'ann', how: 'iap', role: 'editor' }, 'plans apply', { id: operands[0], reason: 'a request' });
} else {
  const { database, collectionPrefix } = description.functions[0].firestore;
  const rows = new Firestore({ projectId: 'demo-project', databaseId: database }).collection(collectionPrefix + '-outbox-rows');
  for (const customer of operands)
    await rows.add({
      topic: 'projects/demo-project/topics/orders',
      data: JSON.stringify({ customer }),
      pendingAt: { s000: FieldValue.serverTimestamp() },
    });
}
process.exit(0);
`;

const accountWithout = (role = 'nothing'): string => `without-${role}@example.com`;

/** The roles of Cloud Tasks are granted only on the delay queues. */
function operatorGrants(plan: readonly Planned[], missingRole?: string): readonly Planned[] {
  const queues = plan.filter(({ values }) => values['role'] === 'roles/cloudtasks.taskDeleter');
  const project = { address: 'operator', type: 'google_project_iam_member', values: {} };
  const member = `serviceAccount:${accountWithout(missingRole)}`;
  return ROLES.filter((role) => role !== missingRole).flatMap((role) =>
    (role.startsWith('cloudtasks.') ? queues : [project]).map((grant) => ({
      ...grant,
      values: { ...grant.values, role: `roles/${role}`, member },
    })),
  );
}

const skip = needsProvider.skip || needsOpenssl.skip || needsPostgres.skip;

test('an erasure works under the roles of the worker and of an operator', { skip }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const { resources: plan } = await record('complete', { desk: '{}' });
  const packages = resources.adopt(await writePackages(), (each) => each.remove());
  const pathOf = (name: string): string => join(packages.path, name);
  const { DESK_DESCRIPTION = '' } = readProgram(plan, 'desk-worker').env;
  await writeFile(pathOf('guarantees.json'), DESK_DESCRIPTION);
  await writeFile(pathOf('helper.mjs'), HELPER);
  const grants = [undefined, ...ROLES].flatMap((role) => operatorGrants(plan, role));
  const deployment = resources.use(await startDeployment([...plan, ...grants]));
  const start = (name: string) => deployment.start(name, pathOf('functions'));
  const [worker] = await Promise.all([start('desk-worker'), start('reminders'), start('ledger-fifo')]);

  const postgres = await startPostgres(postgresBinaries()[0]!);
  const outbox = await openOutbox(t, postgres);
  t.after(() => postgres.close());
  await outbox.pool.query(`create role eraser login; create role reader login;
    grant usage on schema outbox to eraser, reader;
    grant select on all tables in schema outbox to eraser, reader;
    grant update on all tables in schema outbox to eraser`);
  const postgresAs = (role: string) => ({
    DATABASE_URL: outbox.url.replace(/\/\/[^@]+/, `//${role}`),
    OUTBOX_SCHEMA: 'outbox',
  });

  // The programs import the library from this repository, which has no build.
  const run = (args: readonly string[], env = {}, account = accountWithout()) =>
    deployment.run(['--conditions=source', ...args], { account, env });
  const desk = (words: string, env?: object, account?: string) =>
    run([CLI, 'desk', ...words.split(' '), '--config', pathOf('guarantees.json')], env, account);
  const erase = (customer: number, env?: object, account?: string) =>
    desk(`erase --where body:/customer=${customer} --yes --reason request`, env, account);
  async function report(words: string, env?: object): Promise<PlanReport> {
    const { stdout, stderr } = await desk(`${words} --json`, env);
    return JSON.parse(stdout || assert.fail(stderr)) as PlanReport;
  }
  const draft = (customer: number, env?: object) => report(`erase --where body:/customer=${customer}`, env);
  const countsOf = ({ classes }: PlanReport) =>
    Object.fromEntries(classes.map(({ name, count }) => [name, count]));
  async function help(...words: readonly string[]): Promise<void> {
    const { code, stderr } = await run([pathOf('helper.mjs'), ...words], { DESK_DESCRIPTION });
    assert.equal(code, 0, stderr);
  }
  /** Returns the plan's counts after the worker has run all of it. */
  async function sweep({ id }: PlanReport): Promise<PlanReport['counts']> {
    await help('apply', id);
    assert.equal((await report(`plans show ${id}`)).counts.done, 0, 'only the worker may erase');
    const sweepOnce = async () => {
      await worker.post('/sweep', '');
      // Rejects if the front has denied a call.
      await deployment.until(() => true);
      const shown = await report(`plans show ${id}`);
      return shown.state !== 'running' && shown.counts;
    };
    return until(sweepOnce, () => worker.output());
  }

  const { ofWorker, ofOperator, kept, inPostgres, denied } = CUSTOMERS;
  for (const customer of [ofWorker, ofOperator, kept]) {
    const publish = (topic: string, attributes: Record<string, string>, bytes = 0) =>
      deployment.publish(topic, JSON.stringify({ customer, note: 'x'.repeat(bytes) }), attributes);
    await publish('reminders', { delay: '1d' }, 200_000);
    await publish('reminders', { delay: '1d', scheduleKey: `cart-${customer}` });
    await publish('reminders', { delay: 'invalid' });
    await publish('ledger', { sequenceKey: `account-${customer}`, sequence: '2' });
  }
  for (const customer of [inPostgres, denied])
    await deployment.publish('reminders', JSON.stringify({ customer }), { delay: '1d' });
  await help('rows', ...[ofWorker, ofOperator, kept].map(String));
  await deployment.until(deployment.isDrained);
  const countRows = async (customer: number) =>
    (
      await outbox.pool.query('select from outbox.outbox_row where position($1::bytea in message) > 0', [
        Buffer.from(`"customer":${customer}`),
      ])
    ).rowCount;
  for (const customer of [ofOperator, kept, inPostgres])
    for (const key of [undefined, 'depot']) await outbox.write(JSON.stringify({ customer }), key);

  await t.test("the worker's sweep erases every place", async () => {
    const drafted = await draft(ofWorker);
    assert.deepEqual(countsOf(drafted), EVERY_PLACE);
    assert.equal((await sweep(drafted)).done, 7);
    assert.deepEqual(countsOf(await draft(ofWorker)), {});
  });

  await t.test("an operator's command erases every place, and Postgres with SELECT and UPDATE", async () => {
    const { code, stdout, stderr } = await erase(ofOperator, postgresAs('eraser'));
    assert.equal(code, 0, stdout + stderr);
    assert.match(
      stdout,
      /9 done \(outbox-row: 3, schedule: 1, task: 2, held: 1, payload: 1, dead-letter: 1\)/,
    );
    assert.equal(await countRows(ofOperator), 0);
    await deployment.until(() => true);
  });

  await t.test(
    "a worker without Postgres finishes the plan, and leaves the rows to the command's next search",
    async () => {
      const counts = await sweep(await draft(inPostgres, postgresAs('eraser')));
      assert.partialDeepStrictEqual(counts, { done: 1, excluded: 2, failed: 0 });
      assert.equal((await erase(inPostgres, postgresAs('eraser'))).code, 0);
      assert.equal(await countRows(inPostgres), 0);
    },
  );

  await t.test("another customer's messages remain", async () => {
    assert.deepEqual(countsOf(await draft(kept, postgresAs('reader'))), { ...EVERY_PLACE, 'outbox-row': 3 });
  });

  // These tests come last, because `deployment.until` rejects after a denied call.
  await t.test('without UPDATE in Postgres, the command fails and names the cause', async () => {
    const { code, stdout, stderr } = await erase(kept, postgresAs('reader'));
    assert.equal(code, 1, stdout + stderr);
    assert.match(stdout, /failed.*permission denied for table outbox_/);
  });
  for (const [role, cause] of Object.entries(CAUSE_BY_MISSING_ROLE))
    await t.test(`without ${role}, the command fails and names the cause`, async () => {
      const { code, stdout, stderr } = await erase(denied, {}, accountWithout(role));
      assert.equal(code, 1, stdout + stderr);
      assert.match(stdout + stderr, cause);
    });
  await t.test(
    'without monitoring.viewer, the command erases and names the check that it left out',
    async () => {
      const { code, stdout, stderr } = await erase(denied, {}, accountWithout('monitoring.viewer'));
      assert.equal(code, 0, stdout + stderr);
      assert.match(stdout, /could not check for a backlog.*lacks monitoring\.timeSeries\.list/);
    },
  );
});
