/**
 * Tests the commands that the Firebase recipe gives for handling failed events. They run exactly as printed, with the
 * real gcloud and fake Google APIs.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { PROJECT_NUMBER } from './google/projects.ts';
import { googleApis, needsGcloud } from './google/server.ts';

const PAGE = new URL('../../../docs/recipes/firebase.md', import.meta.url);
const PROJECT = 'projects/demo-project';

test("the recipe gives a trigger's subscription a dead-letter topic", needsGcloud, async (t) => {
  const apis = await googleApis();
  t.after(async () => apis.close());
  const subscription = `${PROJECT}/subscriptions/eventarc-book-sub`;
  apis.resources
    .set(`pubsub/${subscription}`, { name: subscription, topic: `${PROJECT}/topics/eventarc-book` })
    .set(`eventarc/${PROJECT}/locations/eur3/triggers/book`, { transport: { pubsub: { subscription } } });

  const [, commands = ''] =
    /eventarc-recipe\.check\.ts -->\n```sh\n(.*?)```/s.exec(readFileSync(PAGE, 'utf8')) ?? [];
  const env = {
    PATH: process.env['PATH'],
    ...apis.environment,
    PROJECT_NUMBER,
    TRIGGER: 'book',
    LOCATION: 'eur3',
  };
  await promisify(execFile)('bash', ['-euc', commands], { env });

  const read = (key: string) => JSON.stringify(apis.resources.get(`pubsub/${key}`));
  assert.match(read(subscription), /"deadLetterTopic":"projects\/demo-project\/topics\/failed-events"/);
  assert.match(read(`${PROJECT}/subscriptions/failed-events`), /topics\/failed-events/);
  assert.match(read(`${PROJECT}/topics/failed-events:policy`), /roles\/pubsub\.publisher/);
  assert.match(read(`${subscription}:policy`), /roles\/pubsub\.subscriber/);
  assert.deepEqual(apis.strays, []);
});
