import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { configWarnings, deriveTopology, loadConfig, serviceSettings } from './index.ts';

const SUBSCRIBERS = `subscribers:
  billing: { topic: orders, inOrder: true, later: true }
  search: { topic: orders, later: false }
  audit: { topic: orders, later: false }
  mail: { topic: orders, later: false }
`;
const SHOP = `${SUBSCRIBERS}services:
  worker: { command: node  subscriber.mts --mode=live, subscribers: [billing] }
  api:
    command: node api.mts
    subscribers: [search]
    mount: /pubsub
    public: true
    memory: 1Gi
    env: { MODE: live, LIMIT: 5, DEBUG: true, STRIPE_KEY: { secret: stripe-key } }
  relay: { command: node relay.mts, alwaysOn: true, subscribers: [audit] }
  site: { command: npm start, public: true }
`;
const WAKE_QUEUE = 'projects/demo-project/locations/us-central1/queues/wake';

test('both subscriptions of a subscriber push to its service, unless the service is always on', () => {
  const { subscriptions, queues } = deriveTopology(load(SHOP));
  assert.deepEqual(
    subscriptions
      .filter((each) => each.pushToService !== undefined)
      .map((each) => [each.name, each.pushToService, each.ackDeadlineSeconds]),
    [
      ['billing', 'worker', 600],
      ['billing-return', 'worker', 600],
      ['search', 'api', 600],
      ['search-return', 'api', 600],
    ],
  );
  assert.equal(queues.wake, WAKE_QUEUE);
});

test("a service's PUBSUB_GUARANTEES has version 2, and names the service and its endpoint", () => {
  const { app, services } = deriveTopology(load(SHOP));
  const [origin, caller] = ['https://host', 'push@example.com'];
  assert.deepEqual([app.version, app.runBy], [2, { billing: 'worker', search: 'api', audit: 'relay' }]);
  assert.deepEqual(
    services.map((each) => serviceSettings(app, each, { origin, caller }).service),
    [
      { name: 'worker', url: 'https://host/push', caller, wakeQueue: WAKE_QUEUE },
      { name: 'api', url: 'https://host/pubsub', caller, mounted: true },
      { name: 'relay', alwaysOn: true },
      { name: 'site' },
    ],
  );
});

test('a service without subscribers leaves the variable of other programs unchanged', () => {
  const { app } = deriveTopology(load(`${SUBSCRIBERS}services: { site: { command: npm start } }`));
  assert.deepEqual(app, deriveTopology(load(SUBSCRIBERS)).app);
});

test("a service's command is split into words, and its secrets are kept apart from its variables", () => {
  const [worker, api] = deriveTopology(load(SHOP)).services;
  assert.deepEqual(worker?.command, ['node', 'subscriber.mts', '--mode=live']);
  assert.deepEqual(api?.secrets, { STRIPE_KEY: 'stripe-key' });
  assert.deepEqual(api.variables, {
    GOOGLE_CLOUD_PROJECT: 'demo-project',
    MAX_BYTES_IN_FLIGHT: '181193932',
    MODE: 'live',
    LIMIT: '5',
    DEBUG: 'true',
  });
});

test('only a pushed subscriber that can use a delay queue and lacks one gets the warning about nacks', () => {
  const warningsOf = (keys: string, serviceKeys = ''): string =>
    configWarnings(
      load(`subscribers: { search: { topic: orders, ${keys} } }
services: { web: { command: a, subscribers: [search], ${serviceKeys} } }`),
    ).join('\n');
  assert.match(warningsOf(''), /:1: warning: A failing message slows all of search.* Add later: true/);
  assert.equal(warningsOf('', 'alwaysOn: true'), '');
  for (const keys of ['later: true', 'later: false', 'inOrder: true', 'orderingKeys: true'])
    assert.equal(warningsOf(keys), '', keys);
});

test('only a public service with pushed subscribers gets the warning about backlogs', () => {
  const warningsOf = (keys: string): string =>
    configWarnings(load(`${SUBSCRIBERS}services: { api: { command: a, ${keys} } }`)).join('\n');
  assert.match(
    warningsOf('public: true, mount: /pubsub, subscribers: [billing]'),
    /^\S+:6: warning: A backlog can block the users of api,.* docs\/guides\/services\.md#separate-the-site-from-the-subscribers\.$/,
  );
  assert.equal(warningsOf('public: true, mount: /pubsub'), '');
  assert.equal(warningsOf('mount: /pubsub, subscribers: [billing]'), '');
  assert.equal(warningsOf('public: true, alwaysOn: true, subscribers: [billing]'), '');
});

test("no example's config file gets the warning about backlogs", () => {
  const cwd = join(import.meta.dirname, '../../../examples');
  const files = globSync('{projects,src}/**/pubsub-guarantees.yaml', { cwd });
  assert.notDeepEqual(files, []);
  for (const file of files)
    assert.doesNotMatch(configWarnings(loadConfig(join(cwd, file))).join(), /A backlog/);
});

test('mistakes across the keys of services are reported with their lines', () =>
  assertProblems(
    `${SUBSCRIBERS}functions: { once: { kind: dedup, from: raw, to: orders, env: { STRICT_ATTRIBUTES: "off" } } }
stores: { redis: {} }
services:
  once: { command: node a.js, subscribers: [biling, search] }
  desk-web: { command: node a.js }
  api: { command: node a.js, public: true, subscribers: [search] }
  relay: { command: node a.js, alwaysOn: true, mount: /pubsub }
  mail:
    command: node a.js
    env:
      K_SERVICE: a
      REDIS_URL: { secret: cache }
      DATABASE_URL: { secret: database }
`,
    /^9: once is also the name of a function/,
    /^9: once lists biling, which is not a subscriber. Did you mean "billing"\?/,
    /^10: the name desk-web is reserved/,
    /^11: once and api both list search/,
    /^11: public of api needs mount/,
    /^12: mount of relay cannot be combined with alwaysOn/,
    /^16: K_SERVICE cannot be set in services.mail.env/,
    /^17: REDIS_URL cannot be set in services.mail.env: it comes from stores.redis/,
  ));

test('a subscriber with an error of its own is not also reported as unknown', () =>
  assertProblems(
    'subscribers: { billing: {} }\nservices: { api: { command: node a.js, subscribers: [billing] } }',
    /^1: subscribers.billing needs the key "topic"/,
  ));

test('a command that needs a shell is rejected', async () => {
  for (const command of ['a && b', 'A=1 node a.js', 'node $FILE', 'node "a b.js"', 'node *.js', 'a\nb', ''])
    await assertProblems(
      `services: { api: { command: ${JSON.stringify(command)} } }`,
      /^1: services.api.command is .*It runs without a shell/,
    );
});

test('an invalid variable, mount or memory of a service is rejected', () =>
  assertProblems(
    `services:
  one: { command: a, env: { A: { secrett: key } } }
  two: { command: a, env: { A-B: c, D: [e] } }
  three: { command: a, mount: / }
  four: { command: a, memory: 1GB }
`,
    /^2: services.one.env.A needs the key "secret"/,
    /^2: unknown key "secrett" in services.one.env.A. Did you mean "secret"\?/,
    /^3: "A-B" is not a valid name in services.two.env/,
    /^3: services.two.env.D is a list. Use a string, or \{ secret: ID \}/,
    /^4: services.three.mount is "\/". Use a path such as \/pubsub/,
    /^5: services.four.memory is "1GB"/,
  ));

test('the pages of Desk need at least one email address', async () => {
  assert.deepEqual(load('desk: { users: [you@example.com] }').desk, { users: ['you@example.com'] });
  await assertProblems('desk: {}', /^1: desk needs the key "users"/);
  await assertProblems('desk: { users: [] }', /^1: desk.users is a list. Use a list with at least one/);
  await assertProblems('desk: { users: ["user:you@example.com"] }', /without the prefix user:/);
});

test('a secret in build.env is rejected', () => {
  assert.throws(() => load('build: { env: { A: { secret: key } } }'), /A build cannot read secrets/);
});
