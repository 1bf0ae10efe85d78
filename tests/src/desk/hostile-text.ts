/**
 * Injection payloads for browsers and terminals, placed in every field that a publisher, a handler or an operator
 * controls. The library's real stages store them. Each value ends with its field's name, so an output shows which
 * fields it contains.
 */
import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import sagas from '../../../desk/src/browser/scene-sagas.ts';
import type { JobsPorts } from '#shared/cli/run-jobs.ts';
import { contextFor } from '#shared/core/context.ts';
import { streamOperationsOf } from '#shared/desk/actions/streams.ts';
import { type Desk, selectConsumer } from '#shared/desk/core/desk.ts';
import { PermanentError } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { JobViews } from '#shared/jobs/job-views.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { memoryJobs } from '#shared/jobs/memory/index.ts';
import { worker } from '#shared/jobs/worker.ts';
import type { Log } from '#shared/core/log.ts';
import type { Attributes } from '#shared/core/message.ts';
import type { StreamOperations } from '#shared/order/admin.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';

/**
 * The injection payloads, which together are short enough for an attribute name. The `javascript:` URL is first,
 * because it works only at the start of a value and previews cut off the end.
 */
export const PAYLOADS = {
  'a link that runs': 'javascript:x',
  'a script': '<script>x</script>',
  'an end of double quotes': '" onx="',
  CSI: '\u001b[2J',
  'an end of single quotes': "' onx='",
  'an end of raw text': '</textarea></title><img>',
  'an end of a parameter': '&onx=#',
  'OSC 8': '\u001b]8;;//x\u0007',
  'OSC 52': '\u001b]52;c;eA==\u0007',
  C1: '\u009b2J',
  CR: '\r',
  'bidi overrides': '\u202e\u2066',
  'a forged line': '\nforged',
} as const;
const ALL = Object.values(PAYLOADS).join('');

export const PLANTED = new Set<string>();

export function hostile(field: string): string {
  PLANTED.add(field);
  return `${ALL}:${field}:`;
}

const ENTITIES: Readonly<Record<string, string>> = { lt: '<', gt: '>', amp: '&', quot: '"', '#39': "'" };

export const withoutEntities = (markup: string): string =>
  markup.replaceAll(/&(lt|gt|amp|quot|#39);/g, (entity, name: string) => ENTITIES[name] ?? entity);

/** Returns the names of the fields whose complete malicious value appears in `output`, in any escaped form. */
export function fieldsIn(output: string): readonly string[] {
  const fromOctal = (escapes: string): string =>
    Buffer.from(escapes.match(/\d+/g)?.map((digits) => Number.parseInt(digits, 8)) ?? []).toString();
  const plain = withoutEntities(output)
    .replaceAll(/(?:\\[0-7]{3})+/g, fromOctal)
    .replaceAll(/\\+(u[0-9a-f]{4}|[rn"])/g, (_, escape: string) => JSON.parse(`"\\${escape}"`) as string)
    .replaceAll('\n  | ', '\n')
    .replaceAll(`'\\''`, `'`);
  return [...PLANTED].filter((field) => plain.includes(hostile(field)));
}

const CONTROL = /(?!\n)[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u;

/**
 * Asserts that the output has no control character or injected line. Set `isFile` for a download, whose line breaks are
 * not escaped.
 */
export function assertHarmlessInTerminal(output: string, place: string, isFile = false): void {
  assert.equal(CONTROL.exec(output)?.[0], undefined, `${place} has a control character`);
  assert.ok(isFile || !/^forged/m.test(output), `${place} has a forged line`);
}

const OWN_SCRIPT = '<script src="/desk/assets/desk.js" defer></script>';
const TAG = /<\/?([a-z][a-z0-9]*)((?:\s+[\w-]+(?:="[^"<>]*")?)*)\s*\/?>/gi;

export function assertHarmlessInBrowser(page: string, place: string): void {
  assert.equal(CONTROL.exec(page)?.[0], undefined, `${place} has a control character`);
  const markup = page.replace('<!doctype html>', '').replace(OWN_SCRIPT, '');
  assert.ok(!markup.replaceAll(TAG, '').includes('<'), `${place} has a broken tag`);
  for (const [tag, element = '', attributes = ''] of markup.matchAll(TAG)) {
    assert.doesNotMatch(element, /^(script|img)$/, `${place} has ${tag}`);
    for (const [, name = '', value = ''] of attributes.matchAll(/([\w-]+)(?:="([^"]*)")?/g)) {
      assert.doesNotMatch(name, /^on/, `${place} has ${tag}`);
      if (/^(href|src|action|formaction)$/.test(name))
        assert.match(value, /^(\/desk\/|#)(?!.*onx=)/s, `${place} has ${tag}`);
    }
  }
}

const failure = (of: string) => new PermanentError(hostile(`${of}-code`), hostile(`${of}-error`));

export type Planted = Readonly<{ ofJobs: Omit<JobsPorts, 'migrate'>; streams: StreamOperations }>;

/**
 * Writes malicious text to Desk's data sources. The toolkit must be running the sagas in scene-sagas.ts. The caller
 * must then wait until the functions have processed the published messages.
 */
export async function plant(desk: Desk, firestore: Firestore, log: Log): Promise<Planted> {
  const publish = (topic: string, data: string, attributes: Attributes, orderingKey?: string) =>
    desk.publisher.publish({
      topic,
      data: Buffer.from(data),
      attributes,
      ...(orderingKey && { orderingKey }),
    });
  const ofDeadLetter = {
    [hostile('name')]: hostile('value'),
    dedupId: hostile('dedupId'),
    deadLetterConsumer: 'delay',
    deadLetterSource: hostile('source'),
    deadLetterReason: hostile('reason'),
    deadLetterError: hostile('error'),
  };
  const country = hostile('saga-data');
  const { attributes: ofSaga } = sagas[0].start(hostile('saga-id'), { country }, { topic: 'saga' });
  const [ofJobs, streams] = await Promise.all([
    failJob(log),
    blockStream(desk, log),
    blockOutbox(firestore, log),
    publish('dead-letters', hostile('data'), ofDeadLetter, hostile('orderingKey')),
    publish('dedup-in', hostile('data'), { dedupId: hostile('dedupId') }),
    publish('delay-in', hostile('data'), { scheduleKey: hostile('scheduleKey'), delay: '3600' }),
    publish('delay-in', JSON.stringify({ customer: hostile('customer') }), {
      dedupId: hostile('delayed-id'),
      delay: '3600',
    }),
    publish('saga', JSON.stringify({ country }), ofSaga),
  ]);
  return { ofJobs, streams };
}

async function blockStream(desk: Desk, log: Log) {
  const fifo = selectConsumer(desk.description.functions, 'fifo');
  const { middleware } = orderedDelivery(desk.storesOf(fifo).streams, { clock: desk.clock });
  const attributes = { sequenceKey: hostile('sequenceKey'), sequenceEpoch: hostile('epoch'), sequence: '1' };
  await compose(() => Promise.reject(failure('stream')), [middleware])(
    { id: '1', data: Buffer.from(hostile('data')), attributes, publishTime: new Date(desk.clock.now()) },
    contextFor(desk.clock, { consumer: fifo.consumer, source: fifo.source, log }),
  );
  return streamOperationsOf(desk, fifo);
}

/**
 * Blocks an outbox stream. It has the same sequence key as the stream in `blockStream` but a different epoch, so the
 * doctor prints that key in a finding.
 */
async function blockOutbox(firestore: Firestore, log: Log): Promise<void> {
  const [store, sequenceKey] = [firestoreOutbox(firestore), hostile('sequenceKey')];
  const message = { topic: 'unused', data: Buffer.from('x'), attributes: {} };
  await firestore.runTransaction(async (transaction) =>
    (await outbox(store).reserve(transaction, { sequenceKey })).add(message),
  );
  const { repair } = relay(store, { publish: () => Promise.reject(failure('outbox')) }, { log });
  await assert.rejects(repair.republish(sequenceKey, { from: 1, to: 1 }));
}

/**
 * Creates a dead job in the memory store, which avoids starting a database. That store does not implement `JobViews`,
 * so a fake implementation lists the job as ready.
 */
async function failJob(log: Log) {
  const store = memoryJobs();
  const queue = jobs(store);
  const job = { role: 'mail', kind: 'send', payload: hostile('payload') };
  for (const name of ['role', 'kind'])
    await assert.rejects(store.submit([{ ...job, [name]: ALL }]), { code: 'INVALID_JOB' });
  await store.submit([job]);
  const handle = { send: () => Promise.reject(failure('job')) };
  const running = worker(store, { mail: { runTimeout: '5m', handle } }, { log });
  await until(async () => (await queue.dead()).items.length > 0, 'the job is dead');
  await running.stop();
  const { reason: error, attempt: attempts, ...dead } = (await queue.dead()).items[0] ?? assert.fail();
  const at = new Date(dead.createdMs);
  const view = { ...dead, state: 'ready', attempts, crashes: 0, createdAt: at, runAt: at, error } as const;
  const views: JobViews = {
    list: async () => ({ jobs: [view] }),
    finished: async () => ({ jobs: [] }),
    show: async () => ({ ...view, cancelAsked: false, ends: [] }),
  };
  return { queue, views };
}
