/** Runs the packaged programs over TLS in real time, through a burst on a busy Firestore and then through an outage. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { readPlan } from '../../../deploy/checks/src/plans.ts';
import type { Call, Rejection } from '../../../tests/src/deployed/call-rules.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { type Deployment, startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

const MS_PER_DOCUMENT = 200;
const CALL_TIMEOUT_MS = 10_000;
const OUTAGE_MS = 20_000;
const UNAVAILABLE: Rejection = { code: 14, reason: 'Firestore is down' };
const FUNCTIONS = ['orders-once', 'reminders', 'ledger-fifo', 'payments-pipe'];
const INPUTS = { dedup: 'orders', delay: 'reminders', fifo: 'ledger', pipeline: 'payments' };
const OUTPUTS: Readonly<Record<string, string>> = {
  'orders-unique': 'dedup',
  'reminders-due': 'delay',
  'ledger-ordered': 'fifo',
  'payments-ready': 'pipeline',
};

/** One instance's share of Firestore. */
class TroubledFirestore {
  maxWaitMs = 0;
  /** The next call of this method begins the outage. */
  outageTrigger: string | undefined;
  rejectedCalls = 0;
  #outageEndMs = 0;
  #idleAtMs = 0;

  async serve({ api, method, request }: Call): Promise<Rejection | undefined> {
    if (method === this.outageTrigger) this.#outageEndMs ||= Date.now() + OUTAGE_MS;
    if (api !== 'firestore') return undefined;
    if (Date.now() < this.#outageEndMs) {
      this.rejectedCalls += 1;
      return UNAVAILABLE;
    }
    const { writes, documents } = request as { writes?: unknown[]; documents?: unknown[] };
    const count = (writes ?? documents)?.length ?? 1;
    this.#idleAtMs = Math.max(this.#idleAtMs, Date.now()) + count * MS_PER_DOCUMENT;
    const waitMs = this.#idleAtMs - Date.now();
    this.maxWaitMs = Math.max(this.maxWaitMs, waitMs);
    await sleep(waitMs);
    return undefined;
  }
}

type Wave = Readonly<{ name: string; keys: number; delayMs: number }>;

/**
 * Sends each function a message for each key. The first three keys also get an early successor and a duplicate.
 * Checks the output, and returns each repeated message with its function.
 */
async function sendWave(deployment: Deployment, { name, keys, delayMs }: Wave): Promise<string[]> {
  const { publish, published } = deployment;
  const expected = new Set<string>();
  const dueMs = Date.now() + delayMs;
  const publishes: Promise<unknown>[] = [];
  const send = (kind: keyof typeof INPUTS, text: string, attributes: Record<string, string>): void => {
    expected.add(`${kind} ${text}`);
    publishes.push(publish(INPUTS[kind], text, { ...attributes, dedupId: text }));
  };
  for (let index = 0; index < keys; index += 1) {
    const key = `${name}-${index}`;
    const late = { delay: `${delayMs}ms`, scheduleKey: key };
    send('delay', `${key}/late`, late);
    if (index < 3) send('pipeline', `${key}/late`, late);
    for (const sequence of index < 3 ? '211' : '1')
      for (const kind of ['dedup', 'fifo', 'pipeline'] as const)
        send(kind, `${key}/${sequence}`, { sequenceKey: key, sequence });
  }
  await Promise.all(publishes);
  const forwarded = () =>
    published
      .filter(({ topic, text }) => topic in OUTPUTS && text.startsWith(name))
      .map(({ topic, text, timeMs }) => ({ id: `${OUTPUTS[topic]} ${text}`, timeMs }));
  const forwardedIds = () => forwarded().map(({ id }) => id);
  // The delay does not count against the timeout of the second wait, which a collapse of throughput exceeds.
  await deployment.until(() => Date.now() >= dueMs);
  await deployment.until(() => new Set(forwardedIds()).size >= expected.size && deployment.isDrained());

  const ids = forwardedIds();
  assert.deepEqual(new Set(ids), expected);
  for (const { id, timeMs } of forwarded()) {
    if (id.endsWith('/late')) assert.ok(timeMs >= dueMs, `${id} was early.`);
    if (/^(?:fifo|pipeline).*\/2$/.test(id))
      assert.ok(ids.indexOf(id) > ids.indexOf(id.replace(/2$/, '1')), `${id} overtook its predecessor.`);
  }
  return ids.filter((id, index) => ids.indexOf(id) < index);
}

test('the functions keep their guarantees through an overload and an outage', needsOpenssl, async (t) => {
  const packages = await writePackages();
  t.after(() => packages.remove());
  const stores = new Map<string, TroubledFirestore>();
  await using deployment = await startDeployment((await readPlan('complete')).resources, {
    injectFault(call, account) {
      const store = stores.get(account) ?? new TroubledFirestore();
      stores.set(account, store);
      return store.serve(call);
    },
  });
  await deployment.start('republisher', join(packages.path, 'republisher'));
  for (const name of FUNCTIONS) await deployment.start(name, join(packages.path, 'functions'));

  const repeats = await sendWave(deployment, { name: 'burst', keys: 72, delayMs: 45_000 });
  // The worst moment is between a publish and its record. Only `delay` publishes nothing.
  for (const [account, store] of stores)
    store.outageTrigger = account.startsWith('reminders') ? 'Commit' : 'Publish';
  repeats.push(...(await sendWave(deployment, { name: 'outage', keys: 4, delayMs: 25_000 })));

  assert.deepEqual(repeats, [], `These messages were repeated: ${repeats.join(', ')}.`);
  assert.equal(stores.size, FUNCTIONS.length + 1);
  for (const [account, { maxWaitMs, rejectedCalls }] of stores) {
    assert.ok(maxWaitMs > CALL_TIMEOUT_MS, `The calls of ${account} waited only ${maxWaitMs} ms.`);
    assert.ok(rejectedCalls > 0, `The outage did not affect ${account}.`);
  }
});
