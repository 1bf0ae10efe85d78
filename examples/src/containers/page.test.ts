import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { environmentOf } from 'pubsub-guarantees-emulator';
import { ROOT } from '../quotes.ts';
import { APP_ENVIRONMENT, COMPOSE_OVERRIDE, CONFIG, DOCKERFILE } from './page.ts';

test('the Compose file gives the app its project and every address of the stack', () => {
  const variables = environmentOf({
    pubsub: 'pubsub:8700',
    firestore: 'pubsub:8701',
    tasks: 'pubsub:8702',
    control: 'http://pubsub:8703',
    project: /^project: (.*)/.exec(CONFIG)![1]!,
  });
  const needed = Object.entries(variables).filter(([name]) => /^(?!CLOUDSDK_)[A-Z]/.test(name));
  assert.deepEqual(APP_ENVIRONMENT, Object.fromEntries(needed));
});

test('both containers mount the folder of dev.env, which the image makes writable', () => {
  const folder = /--env-file=(.*)\/dev\.env/.exec(COMPOSE_OVERRIDE)![1];
  assert.deepEqual(COMPOSE_OVERRIDE.match(/(?<=\[dev:)[^:\]]+/g), [folder, folder]);
  assert.match(DOCKERFILE, new RegExp(`mkdir --mode=1777 .*${folder}$`, 'm'));
});

test('the image installs the versions of the clients that the tests use', () => {
  const { devDependencies } = JSON.parse(readFileSync(new URL('shared/package.json', ROOT), 'utf8'));
  const clients = ['@google-cloud/firestore', '@google-cloud/pubsub', 'ioredis', 'pg'];
  assert.deepEqual(
    DOCKERFILE.match(/\S+@\d\S+/g),
    clients.map((name) => `${name}@${devDependencies[name]}`),
  );
});
