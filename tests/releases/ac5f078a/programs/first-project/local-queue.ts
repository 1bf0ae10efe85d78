import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { type Publisher, systemClock } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { republish } from 'pubsub-guarantees/delay';
import type { Ledger } from 'pubsub-guarantees/schedules';
import { taskHeaders } from 'pubsub-guarantees/tasks';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/tasks/cloud-tasks';

let aheadMs = 0; // how far the stack's clock has been moved
export const clock = { ...systemClock(), now: () => Date.now() + aheadMs };

async function readClock() {
  try {
    const answer = await fetch(`${process.env['LOCAL_STACK_CONTROL']}/clock`);
    aheadMs = ((await answer.json()) as { nowMs: number }).nowMs - Date.now();
  } catch {
    // The stack is not running; the subscriber says so.
  }
}
await readClock();
setInterval(readClock, 100).unref();

export async function localQueue(publisher: Publisher, topic: string, ledger: Ledger) {
  const port = Number(process.env['PORT'] ?? 8790);
  const client = cloudTasksClient({ emulatorHost: process.env['CLOUD_TASKS_EMULATOR_HOST'] });
  const queue = cloudTasksQueue(client, {
    queue: 'projects/demo-project/locations/us-central1/queues/later',
    target: { url: `http://127.0.0.1:${port}`, serviceAccount: 'tasks@demo-project.iam.gserviceaccount.com' },
  });
  const deadLetters = deadLettering(publisher, 'dead-letters');
  const run = republish({ publisher, queue, deadLetters }, { allowedTopics: [topic], ledger, clock });
  const server = createServer(async (request, response) => {
    await readClock();
    const { status } = await run({ body: await buffer(request), ...taskHeaders(request.headers) });
    response.writeHead(status).end();
  });
  await once(server.listen(port, '127.0.0.1').unref(), 'listening');
  return queue;
}
