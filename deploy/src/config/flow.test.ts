import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { checkConfig, configWarnings, deriveTopology } from './index.ts';

const indent = (lines: readonly string[]): string => lines.map((line) => `    ${line}\n`).join('');
/** The extra `lines` start at line 4 of the file. */
const subscriber = (...lines: readonly string[]): string =>
  `subscribers:\n  one:\n${indent(['topic: output', ...lines])}`;
/** The extra `lines` start at line 6 of the file. */
const relay = (kind: string, ...lines: readonly string[]): string =>
  `functions:\n  relay:\n${indent([`kind: ${kind}`, 'from: input', 'to: output', ...lines])}`;

const FILTER = 'filter: attributes.type = "paid"';
const RETRY = 'retry: { after: [1m, 1h] }';
const THROTTLE = 'throttle: { limit: 10, per: 1s }';
const ORDERED = 'orderingKeys: true';
const SKIPS_GAPS = 'env: { ORDER_ON_GAP: skip }';
const retrying = (delays: string): string => `retry: { after: [${delays}] }`;
const throttling = (keys: string): string => `throttle: { ${keys} }`;
const latest = (keys = ''): string => `latest: { key: body:/id, version: body:/v${keys} }`;

for (const line of [RETRY, THROTTLE]) {
  test(`a subscriber with ${line} gets the queue and the republisher`, () => {
    const { app, republisher } = deriveTopology(load(subscriber(line)));
    assert.equal(app.delay?.queues.length, 1);
    assert.deepEqual(republisher?.allowedTopics, ['one-return']);
  });
}

test('only source subscriptions get a filter or ordering', () => {
  const file = `desk: true\n${relay('dedup', FILTER)}  keyed: { kind: dedup, from: input, to: other, ${ORDERED} }\n${subscriber(FILTER, ORDERED)}`;
  assert.deepEqual(
    deriveTopology(load(file)).subscriptions.flatMap(({ name, filter, orderingKeys }) =>
      (filter ?? orderingKeys) ? [[name, filter, orderingKeys]] : [],
    ),
    [
      ['relay-push', 'attributes.type = "paid"', undefined],
      ['keyed-push', undefined, true],
      ['one', 'attributes.type = "paid"', true],
    ],
  );
});

test("a function's variable has a firstOf selector as JSON", () => {
  const line = 'latest: { key: { firstOf: [body:/after/id, orderingKey] }, version: body:/v }';
  const [derived] = deriveTopology(load(relay('dedup', line))).functions;
  assert.equal(derived?.variables['LATEST_KEY'], '{"firstOf":["body:/after/id","orderingKey"]}');
});

test('accepts the limits of each key without a warning', async () => {
  for (const file of [
    subscriber('once: { retention: 11d }', retrying('1d, 9d')),
    subscriber(retrying(Array.from({ length: 100 }, () => '30d').join())),
    subscriber(throttling('key: [value:a, orderingKey], limit: 1, per: 24h, burst: 1000')),
    `stores: { redis: {} }\n${subscriber('store: redis', THROTTLE)}`,
    subscriber('once: {}', 'select: { dedupId: [value:shop, body:/id] }'),
    subscriber('once: true', `select: { dedupId: { firstOf: ['attribute:"value:', body:/id] } }`),
    subscriber('inOrder: true', 'select: { sequence: attribute:number, sequenceKey: value:all }'),
    relay('fifo', 'select: { sequence: { firstOf: [body:/index, value:0] } }'),
    subscriber(RETRY, 'select: { delay: value:5m }'),
    subscriber('latest: { key: body:/id, version: value:1, onTie: lastPublished }'),
    subscriber(`filter: attributes:${'a'.repeat(245)}`),
    relay('fifo') + subscriber(FILTER, ORDERED),
    relay('dedup', ORDERED) + subscriber(ORDERED),
    `${relay('fifo')}  once: { kind: dedup, from: output, to: done, ${ORDERED} }`,
    subscriber(ORDERED, latest()),
    `${subscriber(ORDERED)}services: { api: { command: node api.ts, subscribers: [one] } }`,
  ]) {
    const config = load(file);
    await checkConfig(config);
    assert.deepEqual(configWarnings(config), []);
  }
});

const once = (selector: string): string => subscriber('once: true', `select: { dedupId: ${selector} }`);

for (const [file, problem] of [
  [subscriber(throttling('limit: 0, per: 1s')), /^4: .*throttle.limit is 0. Use an integer from 1/],
  [subscriber(throttling('limit: 100/m, per: 1s')), /^4: .*throttle.limit is "100\/m". Use an integer/],
  [subscriber(throttling('limit: 1, per: 1s, burst: 1.5')), /^4: .*throttle.burst is 1.5. Use an integer/],
  [subscriber(throttling('limit: 1, per: 500ms')), /^4: .*throttle.per is "500ms". .* Use whole seconds/],
  [subscriber(throttling('limit: 1, per: 25h')), /^4: throttle.per of one must be at most 24h/],
  [subscriber(throttling('limit: 1')), /^4: .*throttle needs the key "per"/],
  [subscriber(THROTTLE, latest()), /^4: throttle of one cannot be combined with latest/],
  [subscriber(THROTTLE, 'inOrder: true'), /^4: throttle of one cannot be combined with inOrder/],
  [subscriber(THROTTLE, 'inbox: true'), /^4: throttle of one cannot be combined with inbox/],
  [subscriber(RETRY, 'inOrder: true'), /^4: retry of one cannot be combined with inOrder/],
  [subscriber(retrying('')), /^4: .*retry.after is a list. Use a list of 1 to 100 delays/],
  [subscriber(retrying('1s, '.repeat(101))), /^4: .*retry.after is a list. Use a list of 1 to 100/],
  [subscriber('retry:', '  after:', '  - 1m', '  - 90'), /^7: .*retry.after.1 is 90. Use an integer above 0/],
  [subscriber(retrying('31d, 1m')), /^4: retry.after of one has a delay that is longer than 30d/],
  [subscriber('once: true', retrying('4d, 80h')), /^5: retry.after .* 8d .* could run twice/],
  [subscriber('once: { retention: 11d }', retrying('10d, 1s')), /^5: .* more than once.retention/],
  [subscriber('inbox: true', retrying('8d')), /^5: retry.after .* 8d .* longer inbox.retention/],
  [subscriber('inbox: { retention: 11d }', retrying('10d, 1s')), /^5: .* more than inbox.retention/],
  [subscriber('inbox: { retention: 6d }'), /^4: inbox.retention of one must be at least 7d/],
  [subscriber('inbox: { retention: 40000d }'), /^4: inbox.retention of one .*36500d/],
  [subscriber(latest(', retention: 1h'), RETRY), /^5: .* more than latest.retention .* overwrite/],
  [subscriber('once: { retention: 6d }'), /^4: once.retention of one must be at least 7d/],
  [subscriber('once: { onConflict: drop }'), /^4: .*once.onConflict is "drop". Use one of/],
  [subscriber('once: "true"'), /^4: .*once is "true". Use true, false, or/],
  [subscriber(ORDERED, 'later: true'), /^4: orderingKeys of one cannot be combined with later/],
  [subscriber(ORDERED, THROTTLE), /^4: orderingKeys of one cannot be combined with throttle/],
  [subscriber(ORDERED, 'inOrder: true'), /^4: orderingKeys of one cannot be combined with inOrder/],
  [relay('dedup', ORDERED, latest()), /^6: orderingKeys of relay cannot be combined with latest/],
  [relay('delay', ORDERED), /^6: .*orderingKeys .*does not apply to the kind delay/],
  [subscriber('filter: type = "paid"'), /^4: one: Invalid filter .* expected at character 1, found 'type/],
  [relay('delay', "filter: attributes.a = 'b'"), /^6: relay: .* a string in double quotes expected/],
  [subscriber(`filter: attributes.a = "${'é'.repeat(120)}"`), /^4: .* 257 bytes, and the maximum is 256/],
  [subscriber(`filter: attributes:${'a'.repeat(246)}`), /^4: .*filter is .* at most 256 bytes/],
  [subscriber('retry: [1m, 10m]'), /^4: .*retry is a list. Use a map, such as \{ after: … \}/],
  [subscriber(FILTER, 'inOrder: true'), /^4: filter of one cannot be combined with inOrder/],
  [relay('pipeline', FILTER), /^6: filter of relay cannot be combined with the kind fifo or pipeline/],
  [relay('fifo') + subscriber(FILTER), /^7: one would lose the order .* Add orderingKeys: true/],
  [once('value:a'), /^5: select.dedupId of one cannot be a constant/],
  [once(`[value:a, 'value:"b"']`), /^5: select.dedupId of one cannot be a constant/],
  [once('{ firstOf: [body:/id, value:a] }'), /^5: select.dedupId of one cannot be a constant/],
  [once('{ firstOf: [body:/id] }'), /^5: .*firstOf is a list. Use a list of two or more selectors/],
  [once('{ firstOf: [body:/id, [body:/a]] }'), /^5: .*firstOf.1 is a list. Use attribute:NAME/],
  [once('"value:"'), /^5: .*dedupId is "value:". Use attribute:NAME/],
  [relay('fifo', 'select: { sequence: value:1 }'), /^6: select.sequence of relay cannot be a constant/],
  [relay('fifo', 'select: { sequence: value:0 }'), /cannot be a constant/],
  [relay('fifo', 'select: { sequence: { firstOf: [body:/n, value:01] } }'), /cannot be a constant/],
  [relay('fifo', 'select: { sequence: { firstOf: [value:0, body:/n] } }'), /cannot be a constant/],
  [once('{ firstOf: [body:/id, value:0] }'), /cannot be a constant/],
  [subscriber('later: true', 'select: { delay: value:5min }'), /^5: select.delay .* such as value:5m/],
  [subscriber('latest: { key: body:/id, version: value:new }'), /^4: latest.version .* such as value:1/],
] as const) {
  test(`loadConfig rejects an invalid setting with an error that matches ${problem.source}`, () =>
    assertProblems(file, problem));
}

for (const [situation, upstream, options, advised] of [
  ['after a plain fifo', relay('fifo'), [], ['inOrder: true']],
  ['after a fifo that skips gaps', relay('fifo', SKIPS_GAPS), [], [ORDERED, 'once: true']],
  ['after a fifo with expire', relay('fifo', 'expire: { after: 1h }'), [], [ORDERED, 'once: true']],
  ['with an inbox after a pipeline', relay('pipeline'), ['inbox: true'], [ORDERED]],
  ['with later after a pipeline', relay('pipeline'), ['later: true'], ['inOrder: true']],
] as const) {
  test(`a subscriber ${situation} is advised ${advised.join(' and ')}, which makes the file valid`, async () => {
    await assertProblems(
      upstream + subscriber(...options),
      new RegExp(`Add ${advised.join(' and ')}(?! and)`),
    );
    const config = load(upstream + subscriber(...options, ...advised));
    await checkConfig(config);
    assert.deepEqual(configWarnings(config), []);
  });
}

test('a subscriber with later after a fifo that skips gaps is advised to read the source topic', () =>
  assertProblems(relay('fifo', SKIPS_GAPS) + subscriber('later: true'), /Read the function's source topic/));
