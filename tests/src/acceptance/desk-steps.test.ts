/** Runs the steps that use Desk against a local stack, which they treat as a deployment. */
import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { TaskPage } from '#shared/desk/core/cloud.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { pubsubClient } from '#shared/publish/pubsub.ts';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { environmentOf } from '../../../emulator/src/index.ts';
import { checkCancellation } from './cancel-delayed.ts';
import type { Clients } from './clients.ts';
import { Deployment } from './deployment.ts';
import { checkErasure } from './erase-dead-letter.ts';

/** Starts only the delay function. */
async function startDelay(t: TestContext): Promise<Clients> {
  const resources = new AsyncDisposableStack();
  t.after(async () => resources.disposeAsync());
  const { path: folder } = resources.use(await mkdtempDisposable(join(tmpdir(), 'desk-steps-')));
  const place = { project: 'demo-project', region: 'us-central1', folder, route: 'gcloud' } as const;
  const { config } = new Deployment(place, true, t.signal);
  const functions = { reminders: config.functions['reminders']! };
  const stack = await startDevStack({ ...config, functions, subscriptions: {} }, { log: () => {} });
  resources.defer(async () => stack.close());
  const { addresses } = stack;
  const pubsub = pubsubClient({ projectId: config.project, emulatorHost: addresses.pubsub });
  resources.defer(async () => pubsub.close());
  const description = parseDescription(await (await fetch(`${addresses.control}/guarantees.json`)).text());
  const desk = openDesk(description, { environment: environmentOf(addresses) });
  resources.defer(async () => desk.close());
  return { pubsub, desk } as unknown as Clients;
}

test('the cancellation step waits while the list still shows the deleted task', async (t) => {
  const clients = await startDelay(t);
  const { cloud } = clients.desk;
  const { sizedTasks } = cloud;
  const deletion = t.mock.method(cloud, 'deleteTask');
  // The whole step takes minutes, so the test interrupts its wait after the first stale list.
  const stop = new AbortController();
  let page: TaskPage;
  t.mock.method(cloud, 'sizedTasks', async (...args) => {
    if (deletion.mock.callCount() === 0) page = await sizedTasks(...args);
    else stop.abort();
    return page;
  });
  const { mock } = t.mock.method(clients.desk.publisher, 'publish');

  await assert.rejects(checkCancellation(clients, stop.signal), { name: 'AbortError' });
  assert.equal(mock.callCount(), 0, 'the step must not put the message back yet');
});

test("the erasure step leaves the deletion to Desk's worker", async (t) => {
  const clients = await startDelay(t);
  const removal = t.mock.method(clients.desk.records, 'remove');
  assert.match(await checkErasure(clients, t.signal), /erased it/);
  assert.equal(removal.mock.callCount(), 0);
});
