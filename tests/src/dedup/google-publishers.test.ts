/** Runs each row of the table of Google's publishers in docs/guides/deduplication.md as a `dedup` function. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type App, guarantees } from 'pubsub-guarantees/app';
import { type Project, startProject } from 'pubsub-guarantees-emulator';
import { parse } from 'yaml';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { assertDescribed, NO_DOCUMENTS } from '../desk/discovery.ts';
import { GOOGLE_PUBLISHERS, type GoogleMessage, SCHEDULER_RUN } from './google-messages.ts';

const page = readFileSync(new URL('../../../docs/guides/deduplication.md', import.meta.url), 'utf8');
const table = /^\| Publisher \|.*\n.*\n((?:\|.*\n)+)/m.exec(page)?.[1] ?? '';
const rows = [...table.matchAll(/^\| (.+?) \| (?:`(.+?)`|None) \|(.*)\|$/gm)].map(
  ([, publisher = '', selector, advice = ''], index) => ({
    publisher,
    name: `row-${index}`,
    keys: {
      ...(selector && { select: { dedupId: parse(selector) } }),
      ...(advice.includes('`ack`') && { env: { DEDUP_ON_CONFLICT: 'ack' } }),
    },
  }),
);

const textOf = ({ body }: GoogleMessage): string => (body ? JSON.stringify(body) : '');

test('the table has a row for each publisher of this test, and no other', () => {
  assert.deepEqual(
    rows.map(({ publisher }) => publisher),
    Object.keys(GOOGLE_PUBLISHERS),
  );
});

test("the bodies match Google's discovery documents", { skip: NO_DOCUMENTS }, () => {
  for (const { resource, events, repeats } of Object.values(GOOGLE_PUBLISHERS))
    for (const { body } of [...events, ...repeats])
      if (resource && body) assertDescribed({ ...resource, answer: resource.wrap?.(body) ?? body });
});

describe('a dedup function with the printed settings', () => {
  const folder = mkdtempSync(join(tmpdir(), 'google-publishers-'));
  let project: Project;
  let app: App;

  before(async () => {
    const consumers = [...rows, { name: 'nightly', keys: {} }];
    const functions = Object.fromEntries(
      consumers.map(({ name, keys }) => [name, { kind: 'dedup', from: name, to: `${name}-out`, ...keys }]),
    );
    const subscribers = Object.fromEntries(
      consumers.map(({ name }) => [`${name}-reader`, { topic: `${name}-out` }]),
    );
    const config = join(folder, 'pubsub-guarantees.yaml');
    writeFileSync(config, JSON.stringify({ functions, subscribers }));
    project = await startProject({ config });
    app = guarantees({ log: memoryLog() });
    // Pub/Sub delivers every message to the functions twice.
    const rules = [{ service: 'pubsub', method: 'push', action: { type: 'duplicate' } }];
    const url = `${process.env['LOCAL_STACK_CONTROL']}/faults`;
    assert.ok((await fetch(url, { method: 'POST', body: JSON.stringify({ rules }) })).ok);
  });

  after(async () => {
    await project.close();
    rmSync(folder, { recursive: true });
  });

  /** Publishes the messages in turn, and returns the data that the function forwards. */
  async function forward(name: string, messages: readonly GoogleMessage[]): Promise<readonly string[]> {
    const forwarded: string[] = [];
    app.subscribe(`${name}-reader`, (message) => void forwarded.push(message.text()));
    for (const message of messages) {
      await project.publish(name, Buffer.from(textOf(message)), message.attributes);
      await project.idle();
    }
    assert.deepEqual(project.deadLetters(name), []);
    return forwarded;
  }

  for (const { publisher, name } of rows) {
    test(`forwards each event of ${publisher} once`, async () => {
      const { events, repeats } = GOOGLE_PUBLISHERS[publisher]!;
      assert.deepEqual(await forward(name, [...events, ...repeats]), events.map(textOf));
    });
  }

  test('drops the second run of a Cloud Scheduler job that has a dedupId', async () => {
    const run = { ...SCHEDULER_RUN, attributes: { dedupId: 'daily-report' } };
    assert.deepEqual(await forward('nightly', [run, run]), [textOf(run)]);
  });
});
