/* oxlint-disable no-console -- the example prints its result */
import { Firestore } from '@google-cloud/firestore';
import { schedules } from 'pubsub-guarantees/schedules';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/tasks/cloud-tasks';

const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
const tasks = cloudTasksClient({ emulatorHost: process.env['CLOUD_TASKS_EMULATOR_HOST'] });
const queue = cloudTasksQueue(tasks, {
  queue: 'projects/demo-project/locations/us-central1/queues/delay',
  target: { appEngine: { service: 'republisher' } },
});
const reminders = schedules(firestoreLedger(firestore), queue, {
  consumer: 'reminders',
  source: 'projects/demo-project/subscriptions/reminders',
  topic: 'projects/demo-project/topics/reminders-return',
});

for (const id of ['17', '18']) {
  const scheduled = await firestore.runTransaction(async (transaction) => {
    const change = await reminders.put(transaction, `invoice-${id}`, { data: id, delay: '3d' });
    transaction.set(firestore.doc(`invoices/${id}`), { paid: false });
    return change;
  });
  await scheduled.afterCommit();
}

const canceled = await firestore.runTransaction(async (transaction) => {
  const change = await reminders.cancel(transaction, 'invoice-17');
  transaction.update(firestore.doc('invoices/17'), { paid: true });
  return change;
});
await canceled.afterCommit();
console.log(canceled.answer); // cancelled
