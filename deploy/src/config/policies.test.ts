import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { deriveTopology } from './index.ts';

const withLines = (section: string, ...lines: readonly string[]): string =>
  `${section}:\n  one:\n${lines.map((line) => `    ${line}\n`).join('')}`;
/** Builds a config file with one function. The extra `lines` start at line 6 of the file. */
const withFunction = (kind: string, ...lines: readonly string[]): string =>
  withLines('functions', `kind: ${kind}`, 'from: input', 'to: output', ...lines);
/** Builds a config file with one subscriber. The extra `lines` start at line 4 of the file. */
const withSubscriber = (...lines: readonly string[]): string =>
  withLines('subscribers', 'topic: input', ...lines);

const DEBOUNCE = 'debounce: { key: [attribute:user, body:/id], wait: 30s, maxWait: 5m }';
const LATEST = 'latest: { key: body:/id, version: body:/version }';
const retaining = (retention: string): string => LATEST.replace(' }', `, retention: ${retention} }`);

test('a delay function with debounce gets a return topic that the republisher may publish to', () => {
  const { functions, subscriptions, republisher } = deriveTopology(
    load(`${withFunction('delay', DEBOUNCE)}desk: false`),
  );
  assert.partialDeepStrictEqual(functions[0]?.variables, {
    DEBOUNCE_KEY: '["attribute:user","body:/id"]',
    DEBOUNCE_MAX_WAIT: '5m',
    RETURN_TOPIC: 'one-return',
    RETURN_SUBSCRIPTION: 'one-return',
  });
  assert.equal(subscriptions.find(({ topic }) => topic === 'one-return')?.pushTo, 'one');
  assert.deepEqual(republisher?.allowedTopics, ['one-return', 'output']);
});

test('without Desk, a plain delay function and a dedup function with latest get no return topic', () => {
  for (const file of [withFunction('delay'), withFunction('dedup', LATEST)])
    assert.doesNotMatch(JSON.stringify(deriveTopology(load(`${file}desk: false`))), /return/i);
});

test('a subscriber with debounce makes deriveTopology add a delay queue and the republisher', () => {
  const { app, republisher } = deriveTopology(load(withSubscriber(DEBOUNCE)));
  assert.equal(app.subscribers['one']?.debounce?.maxWait, '5m');
  assert.equal(app.delay?.queues.length, 1);
  assert.deepEqual(republisher?.allowedTopics, ['one-return']);
});

test('loadConfig reports each invalid selector in the select option with its line number', () =>
  assertProblems(
    withFunction(
      'pipeline',
      'select:',
      '  dedupId:',
      '  - body:/a',
      '  - order.id',
      '  delay: [body:/a]',
      '  scheduleKey: body:/a~b',
      '  sequenceKey: []',
    ),
    /^9: .*dedupId.1 is "order.id". Use attribute:NAME/,
    /^10: .*delay is a list. Use one selector/,
    /^11: .*scheduleKey is "body:\/a~b". Use attribute:NAME/,
    /^12: .*sequenceKey is a list/,
  ));

for (const [file, problem] of [
  [withFunction('fifo', LATEST), /^6: latest of one does not apply to the kind fifo/],
  [withFunction('pipeline', DEBOUNCE), /^6: debounce of one does not apply to the kind pipeline/],
  [withFunction('delay', DEBOUNCE, 'select: { delay: body:/a }'), /^7: select.delay .* with debounce/],
  [withFunction('delay', DEBOUNCE, 'env: { DELAY_LEDGER: "off" }'), /^6: debounce of one needs the ledger/],
  [withFunction('dedup', 'env: { EXPIRE_AFTER: 1m }'), /^6: .* derived from the keys select, expire/],
  [
    withFunction('dedup', 'env: { DEDUP_ON_STORE_UNAVAILABLE: process }', LATEST),
    /^7: latest of one needs the store .* Remove DEDUP_ON_STORE_UNAVAILABLE/,
  ],
  [
    withSubscriber('later: true', 'select: { delay: body:/a, deliverAt: body:/b }'),
    /^5: select.deliverAt .* with select.delay/,
  ],
  [withSubscriber('inOrder: true', DEBOUNCE), /^5: debounce of one cannot be combined with inOrder/],
  [withSubscriber('inOrder: true', LATEST), /^5: latest of one cannot be combined with inOrder/],
  [withSubscriber('select: { deliverAt: body:/a }'), /^4: select.deliverAt .* without later: true/],
  [withSubscriber('select: { onMissing: continue }'), /^4: select of one has no selector/],
  [withSubscriber('debounce: { key: body:/a, wait: 2m, maxWait: 90s }'), /^4: debounce.maxWait .* between/],
  [withSubscriber('debounce: { key: body:/a, wait: 2m }'), /^4: .* needs the key "maxWait"/],
  [
    withSubscriber('inOrder: true', 'later: true', 'select: { sequence: body:/n, scheduleKey: body:/a }'),
    /^6: select.sequence .* cannot be delayed/,
  ],
  [withSubscriber(retaining('30s')), /^4: latest.retention .* longer than the lease of 30s/],
  [withSubscriber(retaining('36501d')), /^4: latest.retention .* at most 36500d/],
  [withSubscriber('expire: { after: 104249992d }'), /^4: expire.after .* at most/],
  [
    withFunction('dedup', retaining('1m'), 'env: { DEDUP_LEASE: 60s }'),
    /^6: latest.retention .* DEDUP_LEASE/,
  ],
  [withFunction('dedup', 'env: { DEDUP_RETENTION: 36501d }'), /^6: DEDUP_RETENTION .* at most 36500d/],
  [
    withFunction('fifo', 'env: { OUTBOX: "on", OUTBOX_RETENTION: 36501d }'),
    /^6: OUTBOX_RETENTION .* at most/,
  ],
] as const) {
  test(`loadConfig rejects an invalid setting with an error that matches ${problem.source}`, () =>
    assertProblems(file, problem));
}
