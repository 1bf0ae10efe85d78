/** Tests which combinations `checkConfig` rejects because they always lose messages, and which only get a warning. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { checkConfig, configWarnings } from './index.ts';

const LATEST = 'latest: { key: body:/id, version: body:/v }';
const DEBOUNCE = 'debounce: { key: body:/id, wait: 30s, maxWait: 5m }';
const FILTER = 'filter: attributes.region = "eu"';
const EXPIRE = 'expire: { after: 1h }';
const EXPIRE_SILENTLY = 'expire: { after: 1h, onExpired: ack }';
const SKIPS_GAPS = 'env: { ORDER_ON_GAP: skip }';
const NO_DELAYS = 'env: { STRICT_ATTRIBUTES: harmful }';
const IN_ORDER = 'inOrder: true';
const ORDERED = 'orderingKeys: true';

/** The keys of a function start with its kind. Any other keys are a subscriber's. */
const consumer = (keys: string): string =>
  keys.startsWith('kind:')
    ? `  second: { from: middle, to: output, ${keys} }`
    : `subscribers: { second: { topic: middle, ${keys} } }`;
const alone = (keys: string): string =>
  `${keys.startsWith('kind:') ? 'functions:' : ''}\n\n${consumer(keys)}`;
/** The second consumer is on line 3. */
const chain = (first: string, second: string): string =>
  `functions:\n  first: { from: input, to: middle, kind: ${first} }\n${consumer(second)}`;

for (const [keys, problem] of [
  [`${LATEST}, ${DEBOUNCE.replace('/id', '/shop')}`, /^3: debounce.key of second differs from latest.key/],
  ['latest: { key: body:/id, version: value:1 }', /^3: latest.version .* Set latest.onTie to lastPublished/],
  ['kind: dedup, latest: { key: body:/id, version: value:1 }', /^3: latest.version of second is a constant/],
  [
    'kind: pipeline, select: { sequenceKey: body:/id, delay: value:5m }',
    /^3: .* every message a dead letter/,
  ],
] as const) {
  test(`a consumer with ${keys} is rejected`, () => assertProblems(alone(keys), problem));
}

for (const [first, second, reason] of [
  [`delay, ${DEBOUNCE}`, IN_ORDER, /inOrder .* a message that the function drops/],
  [`delay, ${DEBOUNCE}`, 'kind: fifo', /from .* Put fifo in front of debounce/],
  [`delay, ${DEBOUNCE}`, LATEST, /latest .* can miss the newest version/],
  [`dedup, ${LATEST}`, IN_ORDER, /inOrder .* a message that the function drops/],
  [`dedup, ${LATEST}, ${NO_DELAYS}`, 'kind: pipeline', /from .* a version that the function drops/],
  [`dedup, ${LATEST}`, DEBOUNCE, /debounce .* can end on an older version/],
  [`dedup, ${LATEST}`, 'once: true', /topic .* an older version last.* latest or orderingKeys/],
  ['dedup', IN_ORDER, /inOrder .* drops a duplicate.* source topic with once and inOrder/],
  ['dedup', 'kind: fifo', /from .* drops a duplicate.* Use one pipeline function/],
  ['dedup', ORDERED, /orderingKeys .* Give the function orderingKeys too/],
  [`fifo, ${SKIPS_GAPS}`, IN_ORDER, /inOrder .* the function skips/],
  ['fifo, env: { ORDER_ON_POISON: skip }', 'kind: fifo', /from .* Set ORDER_ON_GAP to skip here too/],
  [`fifo, ${EXPIRE}`, IN_ORDER, /inOrder .* expires in the function/],
  [`delay, ${EXPIRE_SILENTLY}`, `kind: fifo, ${NO_DELAYS}`, /from .* expires in the function/],
  [`fifo, ${EXPIRE}`, DEBOUNCE, /debounce .* Desk retries it without its sequence number/],
  ['fifo', `${IN_ORDER}, select: { sequenceKey: value:all }`, /select.sequenceKey .* numbers collide/],
  ['fifo', 'kind: pipeline, select: { delay: value:5m }', /select.delay .* numbered message a dead letter/],
  [
    'delay, select: { delay: value:5m }',
    'kind: fifo, select: { sequenceKey: body:/id }',
    /select.sequenceKey .* Add select.sequence/,
  ],
  [
    'delay, select: { scheduleKey: body:/id }',
    'kind: fifo, select: { sequence: body:/n }',
    /select.sequence .* a schedule that the function replaces/,
  ],
] as const) {
  test(`${second} behind ${first} is rejected`, () =>
    assertProblems(chain(first, second), new RegExp(`^3: Behind first, ${reason.source}`)));
}

for (const [first, second, expected] of [
  [`dedup, ${FILTER}`, IN_ORDER, /inOrder of second .* filter drops/],
  [`dedup, ${FILTER}`, 'kind: fifo', /from of second .* filter drops/],
  ['delay', ORDERED, /orderingKeys of second cannot keep the publisher's order/],
  [`dedup, ${ORDERED}`, 'once: true', /topic of second loses the order that the function keeps/],
  ['fifo', 'kind: dedup', /from of second loses the order/],
  ['pipeline', 'kind: delay', /from of second loses the order/],
  ['pipeline', 'throttle: { limit: 10, per: 1s }', /throttle of second loses the order/],
  ['fifo', `${IN_ORDER}, select: { sequenceKey: value:all, sequence: body:/n }`, /must count across all/],
] as const) {
  test(`${second} behind ${first} is accepted with one warning`, async () => {
    const config = load(chain(first, second));
    await checkConfig(config);
    const [warning = '', ...others] = configWarnings(config);
    assert.match(warning, new RegExp(`:3: warning: Behind first, .*${expected.source}`));
    assert.deepEqual(others, []);
  });
}

for (const [first, second] of [
  [`dedup, ${LATEST}`, ORDERED],
  [`dedup, ${LATEST}`, `${LATEST}, ${DEBOUNCE}`],
  [`delay, ${DEBOUNCE}`, 'kind: pipeline'],
  [`delay, ${EXPIRE}`, `kind: fifo, ${NO_DELAYS}`],
  [`fifo, ${EXPIRE_SILENTLY}`, DEBOUNCE],
  [`fifo, ${EXPIRE}`, `kind: fifo, ${SKIPS_GAPS}`],
  [`fifo, ${SKIPS_GAPS}`, `kind: fifo, ${SKIPS_GAPS}`],
  ['delay, select: { scheduleKey: body:/id }', `kind: fifo, select: { sequence: body:/n }, ${SKIPS_GAPS}`],
] as const) {
  test(`${second} behind ${first} is accepted without a warning`, async () => {
    const config = load(chain(first, second));
    await checkConfig(config);
    assert.deepEqual(configWarnings(config), []);
  });
}
