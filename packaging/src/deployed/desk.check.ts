/** Applies the complete example with Desk and a draining queue, and uses Desk under the resulting roles. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { DESK_WEB, type Planned, record } from '../../../deploy/checks/src/plans.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';
import { readProgram } from './planned-programs.ts';

const CONSUMER = 'reminders';
const CUSTOMER = { where: 'body:/customer=17' };
const DRAINING_QUEUE = 'projects/demo-project/locations/europe-west1/queues/delay-old';

/**
 * Stands in for Desk's pages, with their account and variables. It gives the caller any role that they ask for and can
 * call Cloud Tasks directly, so that a test can reach the limits of IAM.
 */
const PAGES = `import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { PubSub } from '@google-cloud/pubsub';
import { parseDescription, perform } from 'pubsub-guarantees/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';

const desk = openDesk(parseDescription(process.env.DESK_DESCRIPTION), { environment: process.env });
// A request runs its plan for a few seconds. On this clock they are over at once, which leaves the plan to the worker.
let elapsedMs = 0;
const hurried = { ...desk, clock: { ...desk.clock, monotonic: () => (elapsedMs += 60_000) } };
async function run({ action, input, role }) {
  const actor = { name: 'on-call@example.com', how: 'iap', role };
  if (action === 'plans apply') return (await perform(hurried, actor, action, input)).result;
  if (action !== 'delete') return (await perform(desk, actor, action, input)).result;
  const url = 'https://cloudtasks.googleapis.com/v2/' + input.task;
  const headers = await new PubSub({ projectId: 'demo-project' }).auth.getRequestHeaders(url);
  return (await fetch(url, { method: 'DELETE', headers })).json();
}
createServer(async (request, response) => {
  response.setHeader('connection', 'close');
  response.end(JSON.stringify(await json(request).then(run).catch(String)));
}).listen(process.env.PORT, '127.0.0.1');
`;

type Listed = Readonly<{ messages: readonly Readonly<{ dedupId: string; task: string }>[] }>;
type Report = Readonly<{ id: string; state: string; counts: Readonly<{ done: number }> }>;
type DeadLetters = Readonly<{
  deadLetters: readonly Readonly<{ key: string }>[];
  blindSpots?: readonly string[];
}>;

/** Lets the delay function fill the draining queue, as it did before that queue began to drain. */
const earlierGrant = (account: string): Planned => ({
  address: 'earlier',
  type: 'google_cloud_tasks_queue_iam_member',
  values: { name: DRAINING_QUEUE, role: 'roles/cloudtasks.enqueuer', member: `serviceAccount:${account}` },
});

const skip = needsProvider.skip || needsOpenssl.skip;

test("Desk's planned roles let every page read, and only the worker and the operators' pages delete", {
  skip,
}, async (t) => {
  await using resources = new AsyncDisposableStack();
  const { resources: plan } = await record('complete', {
    desk: JSON.stringify({ web: DESK_WEB }),
    draining_queues: '["delay-old"]',
  });
  const packages = resources.adopt(await writePackages(), (each) => each.remove());
  const [functions, pages] = [join(packages.path, 'functions'), join(packages.path, 'pages')];
  await mkdir(pages);
  await writeFile(join(pages, 'index.js'), PAGES);

  const delay = readProgram(plan, CONSUMER);
  let stalledSubscription: string | undefined;
  const deployment = resources.use(
    await startDeployment([...plan, earlierGrant(delay.account)], {
      readMetric: (filter) => (filter.includes(`"${stalledSubscription}"`) ? 600 : 0),
    }),
  );
  const delayMessages = async (ids: readonly string[], variables = {}): Promise<void> => {
    await deployment.start(CONSUMER, functions, {
      program: { ...delay, env: { ...delay.env, ...variables } },
    });
    for (const dedupId of ids)
      await deployment.publish('reminders', dedupId.padEnd(dedupId === 'large' ? 2_000_000 : 0), {
        dedupId,
        delay: '1d',
      });
    await deployment.until(deployment.isDrained);
  };
  await delayMessages(['draining'], { DELAY_QUEUES: DRAINING_QUEUE });
  await delayMessages(['kept', 'large', 'small', 'spare']);

  const startPages = async (name: string) => {
    const { account, env } = readProgram(plan, name);
    // The program imports the library from this repository, which has no build.
    const program = { account, env: { ...env, NODE_OPTIONS: '--conditions=source' } };
    const started = await deployment.start(name, pages, { program });
    return async <Result>(action: string, input: object, role = 'operator'): Promise<Result> => {
      const { text } = await started.post('/', JSON.stringify({ action, input, role }));
      const result: unknown = JSON.parse(text);
      if (typeof result === 'string') throw new Error(result);
      return result as Result;
    };
  };
  const operate = await startPages('desk-operate');
  const view = await startPages('desk-view');
  const worker = await deployment.start('desk-worker', functions);
  const list = async () => (await view<Listed>('delayed list', { consumer: CONSUMER })).messages;
  const isWaiting = async (id: string) => (await list()).some(({ dedupId }) => dedupId === id);
  const taskOf = async (id: string) => ({ task: (await list()).find(({ dedupId }) => dedupId === id)?.task });

  /** Resolves to the number of finished items. The pages only draft and apply a plan, so the sweep does all the work. */
  async function sweepUntilDone(id: string): Promise<number> {
    const sweep = async () => {
      await worker.post('/sweep', '');
      // Rejects if the front has denied a call.
      await deployment.until(() => true);
      const report = await operate<Report>('plans show', { id });
      return report.state === 'done' && report;
    };
    return (await until(sweep, () => worker.output(), 1_000)).counts.done;
  }

  async function checkCancellation(ids: readonly string[]): Promise<void> {
    const { id } = await operate<Report>('delayed cancel', { consumer: CONSUMER, ids });
    await operate('plans apply', { id, reason: 'wrong day' });
    for (const each of ids) assert.ok(await isWaiting(each), `${each} must wait until the worker runs`);
    assert.equal(await sweepUntilDone(id), ids.length);
    for (const each of ids) assert.ok(!(await isWaiting(each)), `${each} must no longer wait`);
  }

  const listKeys = async (input: object = {}, role = 'viewer') =>
    (await view<DeadLetters>('dead-letters list', input, role)).deadLetters.map(({ key }) => key).toSorted();

  for (const [name, ask] of Object.entries({ operate, view })) {
    await t.test(`desk-${name} can check for blind spots, and finds none`, async () => {
      for (const input of [{}, { consumer: CONSUMER }, { consumer: 'republisher' }]) {
        const { deadLetters, blindSpots } = await ask<DeadLetters>('dead-letters list', input, 'viewer');
        assert.deepEqual([deadLetters, blindSpots], [[], undefined]);
      }
      await deployment.until(() => true);
    });
    await t.test(
      `desk-${name} names the republisher's dead letters that the worker has not stored`,
      async (step) => {
        stalledSubscription = 'republisher-dead-letters';
        step.after(() => (stalledSubscription = undefined));
        const { blindSpots } = await ask<DeadLetters>('dead-letters list', { consumer: CONSUMER }, 'viewer');
        assert.match(String(blindSpots), /wait in republisher-dead-letters\./);
      },
    );
  }

  await t.test('the worker finishes a cancellation', async () => checkCancellation(['large', 'small']));
  await t.test('the worker finishes a cancellation in a draining queue', async () =>
    checkCancellation(['draining']),
  );

  await t.test("the worker records a schedule's change, and stores no dead letter for it", async () => {
    assert.ok(plan.some(({ values }) => values['name'] === `${CONSUMER}-schedule-changes`));
    await deployment.publish('reminders', 'paid', { scheduleKey: 'cart', cancel: 'true' });
    await deployment.until(deployment.isDrained);
    assert.deepEqual(await listKeys(), []);
  });

  for (const [dedupId, customer] of Object.entries({ ann: 17, 'ann-large': 17, bob: 18 })) {
    const note = ''.padEnd(dedupId === 'ann-large' ? 2_000_000 : 0);
    await deployment.publish('reminders', JSON.stringify({ customer, note }), { dedupId, delay: 'invalid' });
  }
  await until(
    async () => (await listKeys()).length === 3,
    () => worker.output(),
    200,
  );

  await t.test('the worker finishes an erasure', async () => {
    const { id } = await operate<Report>('dead-letters erase', CUSTOMER, 'editor');
    await assert.rejects(operate('plans apply', { id, reason: 'a request' }, 'viewer'), /needs the role/);
    await operate('plans apply', { id, reason: 'a request' }, 'editor');
    assert.deepEqual(await listKeys(CUSTOMER, 'reader'), ['ann', 'ann-large'], 'only the worker may erase');
    assert.equal(await sweepUntilDone(id), 2);
    assert.deepEqual(await listKeys(), ['bob']);
  });

  await t.test("the operators' pages can delete a task", async () => {
    assert.deepEqual(await operate('delete', await taskOf('spare')), {});
    assert.ok(!(await isWaiting('spare')), 'the deleted task must no longer wait');
  });

  // These tests come last, because `deployment.until` rejects after a denied call, such as a viewer's audit record.
  await t.test('a viewer can neither erase nor filter by a value', async () => {
    for (const ask of [view, operate]) {
      await assert.rejects(ask('dead-letters erase', { key: 'bob' }, 'viewer'), /needs the role editor/);
      await assert.rejects(ask('dead-letters list', CUSTOMER, 'viewer'), /can see message data/);
      await assert.rejects(
        ask('delayed list', { consumer: CONSUMER, ...CUSTOMER }, 'viewer'),
        /can see message data/,
      );
    }
  });
  await t.test('a view-only Desk cannot delete a task', async () => {
    const response = JSON.stringify(await view('delete', await taskOf('kept')));
    assert.match(response, /PERMISSION_DENIED.*desk-view@\S+ lacks cloudtasks\.tasks\.delete /);
    assert.ok(await isWaiting('kept'), 'the message must still wait');
  });
  await t.test('a view-only Desk cannot erase, even for an editor', async () => {
    const denial = /desk-view@\S+ lacks datastore\.entities\.update /;
    await assert.rejects(view('dead-letters erase', { key: 'bob' }, 'editor'), denial);
    const { id } = await operate<Report>('dead-letters erase', { key: 'bob' }, 'editor');
    await assert.rejects(view('plans apply', { id, reason: 'a request' }, 'editor'), denial);
    assert.equal((await operate<Report>('plans show', { id })).state, 'draft');
  });
});
