/** Publishers in several languages share one stream and one document, while they are killed at seeded points. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '../../../shared/src/fixtures/depth.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import type { Command } from './language-tests.ts';
import { kill, PublisherShop, type Trap, withAttributes } from './publisher-fixture.ts';

const EVENT_COUNT = byDepth(12, 60);
const KILL_COUNT = byDepth(4, 20);
/** A run can also fail because it lost a conflict for the counter. */
const MAX_RUNS = KILL_COUNT + EVENT_COUNT;
const KILLS = (['Commit', 'Publish'] as const).flatMap((method) => [
  kill('before', method),
  kill('after', method),
]);

const eventsOf = (language: string): string[] =>
  Array.from({ length: EVENT_COUNT }, (_, index) => `${language}-${String(index).padStart(2, '0')}`);

/** Repeats the whole command until it succeeds, and returns the number of runs that were killed. */
async function sendAll(
  { shop, traps }: PublisherShop,
  command: Command,
  kills: readonly Trap[],
): Promise<number> {
  let remainingKills = kills;
  let killedCount = 0;
  for (let run = 0; run < MAX_RUNS; run += 1) {
    const program = shop.start(command);
    const ownTraps = remainingKills.map((fault) => ({ ...fault, program }));
    for (const trap of ownTraps) traps.add(trap);
    const code = await program.ended;
    remainingKills = ownTraps.filter((trap) => traps.delete(trap));
    if (code === 0) return killedCount;
    if (code === null) killedCount += 1;
  }
  return assert.fail(`${command.join(' ')} never succeeded:\n${shop.errors.slice(-30).join('\n')}`);
}

/** Each publisher appends its events to the field `history` of the document TOPIC/KEY. */
export function testSharedStream(
  commands: Readonly<Record<string, Command>>,
  options: Readonly<{ skip: string | false }>,
): void {
  const languages = Object.keys(commands);
  for (const [index, kind] of ['fifo', 'pipeline'].entries()) {
    void test(
      `${kind}: killed publishers in ${languages.join(', ')} share one stream`,
      options,
      async (t) => {
        const publishers = await PublisherShop.start(t, `functions: { parcels: { kind: ${kind} } }`);
        const random = randomFrom(SEED + index);
        const killedCounts = await Promise.all(
          Object.entries(commands).map(([language, command]) => {
            const events = eventsOf(language);
            const kills = Array.from({ length: KILL_COUNT }, () => ({
              ...random.pick(KILLS),
              text: random.pick(events),
            }));
            const attributes = Object.fromEntries(events.map((event) => [event, { event }]));
            return sendAll(
              publishers,
              [...withAttributes(command, attributes), 'parcels', 'shared', ...events],
              kills,
            );
          }),
        );
        assert.ok(!killedCounts.includes(0), 'Each publisher must be killed.');

        const history: string[] = (await publishers.firestore.doc('parcels/shared').get()).get('history');
        for (const language of languages) {
          const ownEvents = history.filter((event) => event.startsWith(`${language}-`));
          assert.deepEqual(ownEvents, eventsOf(language), 'Each event must change the document once.');
        }
        const effects = (await publishers.effects()).map((text) => text.replace('\xFF', ''));
        assert.deepEqual(effects, history, 'The effects must have the order of the commits.');
        assert.equal(await publishers.numbersTaken(), history.length);
        for (const { data, attributes } of await publishers.forwarded())
          assert.equal(`${attributes['event']}\xFF`, data, 'Each message must keep its own attribute.');
        const switchCount = history.filter((event, at) => event[0] !== (history[at - 1] ?? event)[0]).length;
        t.diagnostic(
          `${history.length} events, ${switchCount} changes of publisher, kills: ${killedCounts.join()}`,
        );
      },
    );
  }
}
