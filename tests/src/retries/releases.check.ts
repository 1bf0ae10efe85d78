/** Instances of the previous release and of this tree retry the messages of one subscription. It needs the Git history. */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import * as alerts from '#shared/core/alert-events.ts';
import type { LogFields } from '#shared/core/log.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { deploy, type DeploymentOptions, THIS_RELEASE } from '../backlog/deployment.ts';
import { PREVIOUS } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';
import { HOUR_MS, MINUTE_MS } from './routes.ts';

const root = checkOutRelease(PREVIOUS.commit, [
  ...['shared', 'tests', 'functions', 'deploy'].map((workspace) => `${workspace}/package.json`),
  'shared/src',
  'functions/src',
  'tests/src/backlog',
  'tests/src/combinations',
]);
// The release's fixtures import the library by its name.
mkdirSync(join(root, 'node_modules'));
symlinkSync(join(root, 'shared'), join(root, 'node_modules/pubsub-guarantees'), 'junction');
const RELEASED = {
  ...(await import(join(root, 'shared/src/app/subscribe.ts'))),
  ...(await import(join(root, 'tests/src/combinations/programs.ts'))),
  ...(await import(join(root, 'tests/src/backlog/receivers.ts'))),
} as typeof THIS_RELEASE;
const releasedAlerts = (await import(join(root, 'shared/src/core/alert-events.ts'))) as typeof alerts;

/** Keeps both releases from printing a line for the alerts. */
function settle(_text: string, fields?: LogFields): void {
  for (const { settleAlertEvent } of [alerts, releasedAlerts]) settleAlertEvent(fields);
}

type Route = Pick<DeploymentOptions, 'entry' | 'isPushed' | 'options'>;

const ROUTES: Readonly<Record<string, Route>> = {
  'pulled messages': { entry: {}, isPushed: false },
  'pushed messages with later': { entry: { later: true }, isPushed: true },
  'pulled streams': { entry: { inOrder: true }, isPushed: false },
  'pushed streams': { entry: { inOrder: true }, isPushed: true },
  'pulled streams that skip poison': {
    entry: { inOrder: true },
    isPushed: false,
    options: { onPoison: 'skip' },
  },
  'pushed streams that skip poison': {
    entry: { inOrder: true },
    isPushed: true,
    options: { onPoison: 'skip' },
  },
};
type Release = typeof THIS_RELEASE;
/** A fleet with `later` is replaced by those instances at `REPLACED_AT_MS`, or halfway through a short outage. */
type Fleet = Readonly<{ first: readonly Release[]; later?: readonly Release[] }>;

const RELEASED_ALONE = [RELEASED, RELEASED];
const FLEETS: Readonly<Record<string, Fleet>> = {
  'beside the previous release': { first: [RELEASED, THIS_RELEASE] },
  // One instance retries a pulled stream for as long as it lives, so only a replacement passes the stream on.
  'after a rollback to the previous release': {
    first: [THIS_RELEASE, THIS_RELEASE],
    later: RELEASED_ALONE,
  },
};
/** By then this tree has counted more attempts than the previous release allows a stream. */
const REPLACED_AT_MS = 30 * MINUTE_MS;
const KEYS = Array.from({ length: byDepth(8, 10) }, (_, index) => `account-${index}`);
const PLAIN_ERROR = new Error('The call failed.');
/** The previous release counts no attempt for this error. */
const RECOGNIZED_ERROR = Object.assign(new Error('Service Unavailable'), { status: 503 });
const STEP_MS = 10_000;

/** Publishes one message for each key, and lets the handler fail during the outage. */
async function runOutage(route: Route, { first, later }: Fleet, outageMs: number, error: Error) {
  const handled: string[] = [];
  const usedInstances = new Set<unknown>();
  const releases = [...first];
  const { clock, seen, publish, crash } = deploy({
    ...route,
    seed: SEED,
    instances: releases.length,
    releases,
    log: { info: settle, warn: settle, error: settle },
    handler: (instanceClock) => (message: { text(): string }) => {
      usedInstances.add(instanceClock);
      if (clock.monotonic() < outageMs) throw error;
      handled.push(message.text());
    },
  });
  if (later) {
    clock.after(Math.min(REPLACED_AT_MS, outageMs / 2), () => {
      releases.splice(0, releases.length, ...later);
      crash();
    });
  }
  for (const key of KEYS) publish(key, 'inOrder' in route.entry ? { sequenceKey: key, sequence: '1' } : {});
  let firstEndMs = Infinity;
  // The previous release retries a blocked stream at least once an hour.
  while (handled.length + seen.deadLetters < KEYS.length && clock.monotonic() < outageMs + 62 * MINUTE_MS) {
    await clock.advance(STEP_MS);
    if (seen.deadLetters > 0) firstEndMs = Math.min(firstEndMs, clock.monotonic());
  }
  assert.ok(usedInstances.size >= 2, 'several instances must run the handler');
  return { handled: handled.toSorted(), deadLetters: seen.deadLetters, firstEndMs };
}

const ALL_HANDLED = { handled: KEYS, deadLetters: 0, firstEndMs: Infinity };

for (const [name, route] of Object.entries(ROUTES)) {
  for (const [situation, fleet] of Object.entries(FLEETS)) {
    test(`${name} end no sooner ${situation} than under that release alone`, async (t) => {
      const alone = await runOutage(route, { ...fleet, first: RELEASED_ALONE }, 3 * HOUR_MS, PLAIN_ERROR);
      const mixed = await runOutage(route, fleet, 3 * HOUR_MS, PLAIN_ERROR);
      const minutes = [mixed, alone].map(({ firstEndMs }) => (firstEndMs / MINUTE_MS).toFixed(1));
      t.diagnostic(`the first end is in minute ${minutes.join(', and alone in minute ')}`);
      // The simulated latencies differ between two runs.
      assert.ok(mixed.firstEndMs >= alone.firstEndMs - STEP_MS);
      assert.equal(mixed.handled.length + mixed.deadLetters, KEYS.length);
    });

    test(`${name} arrive ${situation} after an outage that it outlasts alone`, async () => {
      const outageMs = route.options?.onPoison === 'skip' ? 3 * MINUTE_MS : 2 * HOUR_MS;
      assert.deepEqual(await runOutage(route, fleet, outageMs, PLAIN_ERROR), ALL_HANDLED);
    });

    test(`${name} arrive ${situation} after 11 hours of an error that it retries for free`, async () => {
      assert.deepEqual(await runOutage(route, fleet, 11 * HOUR_MS, RECOGNIZED_ERROR), ALL_HANDLED);
    });
  }
}
