/** Loads the recorded state of release 65754f7 into a local Firestore and upgrades it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import type { Firestore } from '@google-cloud/firestore';
import { ack, type Context, contextFor, type Handler, type Outcome } from 'pubsub-guarantees';
import type { PayloadStore } from 'pubsub-guarantees/payload';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import type { Task } from 'pubsub-guarantees/tasks';
import { type MemoryPublisher, memoryPublisher } from 'pubsub-guarantees/testing';
import { startFirestore } from 'pubsub-guarantees-emulator';
import { upgrade } from '#shared/upgrade/upgrade.ts';
import { clientOf } from '../../support/firestore-servers.ts';
import { type Documents, loadDocuments } from './documents.ts';
import {
  CONSUMER,
  PROJECT,
  type SettableClock,
  settableClock,
  SOURCE,
  UNSCOPED_CONSUMER,
} from './format-1-scenario.ts';

export type State = Readonly<{
  firestore: Firestore;
  /** Starts at the time of the recording, while the leases of the crashed processes still hold. */
  clock: SettableClock;
  payloads: PayloadStore;
  publisher: MemoryPublisher;
  /** Acknowledges each message and appends its data to `handled`. */
  handler: Handler;
  handled: readonly string[];
  context: (consumer?: string) => Context;
}>;

const fixtureUrl = (name: string): URL =>
  new URL(`../../../releases/65754f7/stored/${name}`, import.meta.url);

export const readFixture = (name: string): unknown => JSON.parse(readFileSync(fixtureUrl(name), 'utf8'));

export function recordedTask(label: string): Task {
  const tasks = readFixture('tasks.json') as Record<string, Omit<Task, 'body'> & { base64: string }>;
  const { base64, ...task } = tasks[label] ?? assert.fail(`No recorded task is labelled ${label}.`);
  return { ...task, body: Buffer.from(base64, 'base64') };
}

/** The reason of an ack, or the kind and error code of any other outcome. */
export const summarise = (outcome: Outcome): string =>
  outcome.kind === 'ack' ? outcome.reason : `${outcome.kind} ${(outcome.error as { code: string }).code}`;

export const publishedData = ({ published }: MemoryPublisher): string[] =>
  published.map(({ data }) => Buffer.from(data).toString());

/** The upgraded database. The first test creates it, and each later test starts from a copy. */
let snapshot: object | undefined;

export async function upgradedState(t: TestContext): Promise<State> {
  const { now, documents } = readFixture('firestore.json') as { now: number; documents: Documents };
  const clock = settableClock(now);
  const server = await startFirestore({ clock });
  const firestore = clientOf(server.address);
  t.after(async () => {
    await firestore.terminate();
    await server.close();
  });
  if (snapshot === undefined) {
    await loadDocuments(firestore, documents);
    const sources = new Map([
      [CONSUMER, SOURCE],
      [UNSCOPED_CONSUMER, ''],
    ]);
    assert.deepEqual((await upgrade(firestore, { project: PROJECT, sources })).problems, []);
    snapshot = server.save();
  } else {
    server.load(snapshot);
  }
  const handled: string[] = [];
  return {
    firestore,
    clock,
    payloads: firestorePayloads(firestore, { clock }),
    publisher: memoryPublisher(),
    handled,
    async handler({ data }) {
      handled.push(data.toString());
      return ack();
    },
    context: (consumer = CONSUMER) => contextFor(clock, { consumer, source: SOURCE }),
  };
}
