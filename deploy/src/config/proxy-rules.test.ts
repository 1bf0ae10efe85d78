import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { deriveTopology } from './index.ts';

const ENDPOINT = 'https://billing.example/push?token=hunter2&by=a@b';

const fileWith = (service: object, subscriber: object = {}): string =>
  JSON.stringify({
    project: 'my-shop',
    stores: { postgres: {} },
    subscribers: { billing: { topic: 'orders', later: true, ...subscriber } },
    services: { 'to-api': { url: ENDPOINT, subscribers: ['billing'], ...service } },
  });
const derive = (service: object) => deriveTopology(load(fileWith(service))).services[0]!;

test('the topology has only the origin of the local URL', () => {
  for (const origin of ['http://localhost', 'http://127.0.0.1:8080', 'http://[::1]:8080']) {
    const service = derive({ dev: `${origin}/push?token=hunter2&a=b`, env: { ORDER_START: 0 } });
    assert.deepEqual(service.proxy, { origin, handlerTimeout: '310s', orderStart: '0' });
    assert.doesNotMatch(JSON.stringify(service), /hunter2/);
  }
});

test('a secret url becomes the secret variable PUSH_URL', () => {
  assert.deepEqual(derive({ url: { secret: 'api-url' } }).secrets, { PUSH_URL: 'api-url' });
});

test('TOKEN_AUDIENCE can be a secret', () => {
  assert.deepEqual(derive({ env: { TOKEN_AUDIENCE: { secret: 'aud' } } }).secrets, { TOKEN_AUDIENCE: 'aud' });
});

test("a proxy's heap follows its memory, and the user's options come last", () => {
  const { variables } = derive({ memory: '2Gi', env: { NODE_OPTIONS: '--trace-gc' } });
  assert.equal(variables['NODE_OPTIONS'], '--max-semi-space-size=8 --max-old-space-size=1024 --trace-gc');
});

test("a proxy gets an mmap threshold, and the user's own service has one only if it sets it", () => {
  const own = { url: undefined, command: 'node main.js' };
  assert.deepEqual(
    [{}, own, { ...own, env: { MALLOC_MMAP_THRESHOLD_: '65536' } }].map(
      (service) => derive(service).variables['MALLOC_MMAP_THRESHOLD_'],
    ),
    ['131072', undefined, '65536'],
  );
});

test('the limits of HANDLER_TIMEOUT are accepted', () => {
  for (const [HANDLER_TIMEOUT, alwaysOn] of [
    ['1s', false],
    ['560s', false],
    ['59m', true],
  ])
    assert.equal(derive({ alwaysOn, env: { HANDLER_TIMEOUT } }).proxy?.handlerTimeout, HANDLER_TIMEOUT);
});

test('a service with a command may set PUSH_URL', () => {
  assert.equal(derive({ url: undefined, command: 'a', env: { PUSH_URL: 'b' } }).variables['PUSH_URL'], 'b');
});

test('each mistake of a service with url is reported without the token', async () => {
  const mistakes: readonly (readonly [RegExp, service: object, subscriber?: object])[] = [
    [/needs the key "command", or "url"/, { url: undefined }],
    [/command is not valid/, { url: undefined, command: 'https://a.example/?hunter2' }],
    [/It runs without a shell/, { url: undefined, command: 'a', dev: 'http://localhost/?hunter2' }],
    [/command of to-api cannot be combined/, { command: 'a' }],
    [/image of to-api cannot be combined/, { image: 'registry.example/api' }],
    [/mount of to-api cannot be combined/, { mount: '/a' }],
    [/public of to-api cannot be combined/, { public: true }],
    [/Use an https URL/, { url: 'a.example/hunter2' }],
    [/Use an https URL/, { url: 'https://me:hunter2@a.example' }],
    [/invalid host or port/, { url: 'https://a.example:99999/hunter2' }],
    [/Use the ID of a secret/, { url: { secret: ENDPOINT } }],
    [/Rename this entry/, { url: 'https://to-api-123.europe-west1.run.app/hunter2' }],
    [/Rename this entry/, { url: 'https://blue---to-api-a1b2c3d4e5-ew.a.run.app' }],
    [/local http URL/, { dev: ENDPOINT }],
    [/local http URL/, { dev: 'http://localhost.example/' }],
    [/local http URL/, { dev: 'localhost:8080/push?token=hunter2' }],
    [/local http URL/, { dev: 'flask run' }],
    [/Add subscribers/, { subscribers: [] }],
    [/at most 560s/, { env: { HANDLER_TIMEOUT: '561s' } }],
    [/or 59m/, { alwaysOn: true, env: { HANDLER_TIMEOUT: '1h' } }],
    [/Use a duration/, { env: { HANDLER_TIMEOUT: '0s' } }],
    [/counter or lowest/, { env: { ORDER_START: { secret: 'a' } } }],
    [/without spaces, or none/, { env: { TOKEN_AUDIENCE: 'hunter2 b' } }],
    [/block or skip/, { env: { ORDER_ON_POISON: 'drop' } }],
    [/integer from 1/, { env: { CONCURRENCY: 0 } }],
    [/Use CONCURRENCY$/, { env: { CONCURENCY: 1 } }],
    [/comes from url/, { env: { PUSH_URL: ENDPOINT } }],
    [/Add later: true to subscribers.billing/, {}, { later: false }],
    [/Replace inbox with once/, {}, { inbox: true }],
    [/Use inOrder/, {}, { later: false, orderingKeys: true }],
    [/Remove store/, {}, { once: true, store: 'postgres' }],
    [/alwaysOn: true.*deploy --adopt/, {}, { existing: true }],
  ];
  for (const [{ source }, service, subscriber] of mistakes)
    await assertProblems(fileWith(service, subscriber), new RegExp(`^(?!.*hunter2).*${source}`));
});

test('a URL with a query needs quotes only inside braces', async () => {
  const head = 'subscribers: { one: { topic: orders, later: true } }\nservices:\n  api:';
  assert.equal(load(`${head}\n    url: ${ENDPOINT}\n    subscribers: [one]`).services['api']?.url, ENDPOINT);
  await assertProblems(`${head} { url: ${ENDPOINT}, subscribers: [one] }`, /^(?!.*hunter2).*URL in quotes$/);
});

test('another project can inherit a url only as a secret', async () => {
  const staging = 'extends: base.yaml\nproject: my-staging\n';
  load(fileWith({}), 'base.yaml');
  await assertProblems(staging, /inherited by another project.*Set services.to-api.url in .*topology.yaml$/);
  load(`${staging}services: { to-api: { url: "https://staging.example" } }`);
  load('extends: base.yaml\nproject: my-shop');
  load(fileWith({ url: { secret: 'api-url' } }), 'base.yaml');
  load(staging);
});
