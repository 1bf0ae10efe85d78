import { CloudTasksClient } from '@google-cloud/tasks';
import { credentials } from '@grpc/grpc-js';
import { serveForwarder } from './parts/forwarder.ts';

const { CLOUD_TASKS_EMULATOR_HOST = '', DELAY_QUEUE = '' } = process.env;
const { hostname: servicePath, port } = new URL(`http://${CLOUD_TASKS_EMULATOR_HOST}`);
const tasks = new CloudTasksClient({
  servicePath,
  port: Number(port),
  sslCreds: credentials.createInsecure(),
  universeDomain: 'googleapis.com',
});

serveForwarder('delay', async ({ data, attributes: { delay } }) => {
  if (delay === undefined) return true;
  const scheduleTime = { seconds: Math.ceil(Date.now() / 1_000) + Number(delay) };
  await tasks.createTask({
    parent: DELAY_QUEUE,
    task: { scheduleTime, appEngineHttpRequest: { body: data } },
  });
  return false;
});
