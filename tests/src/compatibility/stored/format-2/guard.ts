/**
 * Tests a store against the data that an earlier release recorded. The current code must resume the recorded work and
 * still write every recorded field that the previous release needs.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { type Release, readIndex, readScenario, scenariosOf } from './recordings.ts';
import { type Backend, type Database, type Dump, type InTransit, type Run, startRun } from './scenario.ts';

/** The recorded fields that the previous release does not need. */
const REPLACED_FIELDS: readonly RegExp[] = [
  // It reads `where` as a list too, so it is only written as a list.
  /\.input\.where: string$/,
  // It copies a job's `v` without reading it. New jobs have 2.
  /^\.jobs\.job(?:\[\]|_dead\[\]\.job)\.v: 1$/,
  // It reads a MongoDB job's `election` only for its own claims, which write the field.
  /^\.jobs\.documents\[\]\.election: string$/,
  // Without a stream's failed fetches, it only skips a message later.
  /\.uncounted\.fetches\.(?:count|sinceMs): number$/,
];

export async function guardRecordings<Stores>(
  t: TestContext,
  release: Release,
  backend: Backend<Stores>,
): Promise<void> {
  async function withDatabase<Result>(
    dump: Dump | undefined,
    work: (database: Database<Stores>, run: Run) => Promise<Result>,
  ): Promise<Result> {
    const database = await backend.open(dump);
    const run = startRun(database.clock);
    try {
      return await work(database, run);
    } finally {
      await run.finish();
      await database.close();
    }
  }

  const scenarios = scenariosOf(release, backend);
  assert.deepEqual(
    scenarios.map(({ name }) => name).toSorted(),
    Object.keys(readIndex(release, backend.name)).toSorted(),
    'Every recording needs its scenario, and every scenario its recording.',
  );

  for (const scenario of scenarios) {
    const { name, outcome } = scenario;
    const recorded = readScenario(release, backend, name);
    let recordedFields: readonly string[] = [];
    let hasMigration = false;

    await t.test(`${name}: ${outcome}`, () =>
      withDatabase(recorded, async (database, run) => {
        recordedFields = listFields({ ...(await database.records()), ...listInTransit(recorded) });
        hasMigration = database.migrate !== undefined;
        await scenario.resume(database.stores, run, recorded);
      }),
    );

    if (hasMigration) {
      await t.test(`${name}: the recorded work also resumes after a migration`, () =>
        withDatabase(recorded, async (database, run) => {
          await database.migrate?.();
          await scenario.resume(database.stores, run, recorded);
        }),
      );
    }

    // No field may disappear, because processes of the previous release read the current code's records during a rollout.
    await t.test(`${name}: the current code writes every recorded field`, () =>
      withDatabase(undefined, async (database, run) => {
        await scenario.write(database.stores, run);
        const inTransit = listInTransit({ messages: run.publisher.published, tasks: run.queue.created });
        const inlineFields = listFields({ ...(await database.records()), ...inTransit });
        // A held message has two stored forms, and a recording can have either.
        await database.moveInlineMessages?.();
        const written = new Set([...inlineFields, ...listFields(await database.records())]);
        assert.notDeepEqual(recordedFields, []);
        const missing = [...new Set(recordedFields)].filter(
          (field) => !written.has(field) && !REPLACED_FIELDS.some((pattern) => pattern.test(field)),
        );
        assert.deepEqual(missing, []);
      }),
    );
  }
}

/**
 * Decodes messages and tasks so that their fields can be listed. A wake-up task's body is JSON. A delay task's body is
 * a version byte, a 32-bit length, a JSON header and the message.
 */
function listInTransit({ messages, tasks }: InTransit): object {
  return {
    messages: messages.map(({ attributes }) => attributes),
    tasks: tasks.map((task) => {
      const body = Buffer.from(task.body);
      if (body.toString().startsWith('{')) return body.toString();
      return { v: body[0], header: body.toString('utf8', 5, 5 + body.readUInt32BE(1)) };
    }),
  };
}

/**
 * Lists the path and type of every value, including values inside JSON strings. For the version field `v`, it lists the
 * value instead of the type.
 */
function listFields(value: unknown, path = ''): string[] {
  if (value === null) return [];
  if (typeof value === 'string' && /^\[?\{".*[}\]]$/.test(value)) return listFields(JSON.parse(value), path);
  if (Array.isArray(value)) return value.flatMap((item) => listFields(item, `${path}[]`));
  if (typeof value === 'object') {
    return Object.entries(value).flatMap(([name, field]) => listFields(field, `${path}.${name}`));
  }
  return [`${path}: ${path.endsWith('.v') ? JSON.stringify(value) : typeof value}`];
}
