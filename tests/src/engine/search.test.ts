import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth } from '#shared/fixtures/depth.ts';
import { drawnFaults } from './arbitraries.ts';
import { findCatches } from './catch-mutants.ts';
import { diedEverywhere } from './died-everywhere.ts';
import { faultsByCall, cycleFaults, randomFault } from '#shared/testing/engine/faults.ts';
import { newTally, placesMatching, placesOf, plannedDeaths } from './places.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { search, searchInThreads } from './search.ts';

test('search counts crashes, and reports the smallest schedule that breaks an invariant', async () => {
  const numbers = fc.nat(1_000);
  const found = await search(
    numbers,
    async (_number, died) => {
      died('before write');
      return [];
    },
    { seed: 1, numRuns: 50 },
  );
  assert.deepEqual(found, { deaths: { 'before write': 50 } });
  const { failure = '' } = await search(
    numbers,
    async (number) => (number < 100 ? [] : [{ invariant: 'small', text: `${number} is large` }]),
    { seed: 1, numRuns: 50 },
  );
  assert.match(failure, /seed: 1[\s\S]*Counterexample: \[100\][\s\S]*small: 100 is large/);
});

test('searchInThreads splits the schedules between two threads and stops both on a failure', async () => {
  const module = new URL('./testing/searched.ts', import.meta.url).href;
  assert.deepEqual(await searchInThreads(module, { seed: 7, numRuns: 9 }), {
    deaths: { 'seed 7': 5, 'seed 8': 4 },
  });
  // The first thread would run for days if it were not stopped.
  const failing = await searchInThreads(module, { seed: 8, numRuns: 1_000_000_000, breaks: 9 });
  assert.match(failing.failure ?? '', /broken: in seed 9/);
});

test('randomFrom returns the same sequence for the same seed', () => {
  const drawn = (seed: number) => {
    const random = randomFrom(seed);
    return Array.from({ length: 20 }, () => [randomFault(random), random.chance(0.5)]);
  };
  assert.deepEqual(drawn(3), drawn(3));
  assert.notDeepEqual(drawn(3), drawn(4));
  assert.equal(new Set(Array.from({ length: 30 }, (_, seed) => randomFault(randomFrom(seed)).kind)).size, 6);
});

test('cycleFaults returns faults in rotation, and faultsByCall returns a fault only at the named call', () => {
  const next = cycleFaults(['a', 'b', 'c']);
  assert.deepEqual([next(), next(), next(), next()], ['b', 'c', 'a', 'b']);
  const at = faultsByCall({ 'write 2': 'lost' });
  assert.deepEqual(
    [at('write'), at('read'), at('write'), at('write')],
    [undefined, undefined, 'lost', undefined],
  );
});

test('drawnFaults generates each kind of fault in proportion to its weight', () => {
  const drawn = fc.sample(drawnFaults({ none: 2, lost: 1 }, [{ kind: 'repeated' }], 'late copy'), {
    seed: 1,
    numRuns: 1_000,
  });
  const kinds = Object.groupBy(drawn, (fault) => fault?.kind ?? 'nothing');
  assert.deepEqual(Object.keys(kinds).toSorted(), ['late copy', 'none', 'nothing', 'repeated']);
  assert.ok(Math.abs((kinds['nothing']?.length ?? 0) - 400) < 60);
});

test('plannedDeaths crashes a process only the nth time that it reaches the planned crash point', () => {
  const died: string[] = [];
  const [, after = 'after write'] = placesOf(['write']);
  const deaths = plannedDeaths([{ place: after, hit: 2 }], (place) => void died.push(place));
  assert.deepEqual(deaths.open(), ['after write']);
  const passes = [deaths.dies('before write'), ...[1, 2, 3].map(() => deaths.dies('after write'))];
  assert.deepEqual([passes, died, deaths.open()], [[false, false, true, false], ['after write'], []]);
});

test('placesMatching throws if a target matches no crash point', () => {
  const places = placesOf(['read', 'write']);
  assert.deepEqual(placesMatching(places, 'write'), ['before write', 'after write']);
  assert.throws(() => placesMatching(places, 'commit'), /No crash point matches "commit"/);
});

test('findCatches replays a recorded schedule, and searches only if it misses the mutant', async () => {
  const played: string[] = [];
  const found = await findCatches(
    ['current', 'stale', 'survivor'],
    { numRuns: 3, caughtBy: [2, 3] },
    async (mutant, number) => {
      played.push(`${mutant} ${number}`);
      return mutant !== 'survivor' && number === 2;
    },
  );
  assert.deepEqual(found, [2, 2, 0]);
  assert.deepEqual(played, [
    'current 2',
    'stale 3',
    'stale 1',
    'stale 2',
    'survivor 1',
    'survivor 2',
    'survivor 3',
  ]);
});

test('newTally counts the crashes at each crash point', () => {
  const tally = newTally();
  for (const place of ['a', 'b', 'a']) tally.add(place);
  assert.deepEqual([tally.of('a'), tally.of('b'), tally.of('c'), tally.places()], [2, 1, 0, ['a', 'b']]);
});

test('diedEverywhere requires one crash at each point in the gate, and 20 in the full run', () => {
  const said: string[] = [];
  const t = { diagnostic: (text: string) => void said.push(text) };
  const minimum = byDepth(1, 20);
  diedEverywhere(t, [['before write', minimum]]);
  assert.deepEqual(said, [`${minimum} died before write`]);
  assert.throws(() => diedEverywhere(t, [['after write', minimum - 1]]), /died after write/);
  assert.throws(() => diedEverywhere(t, []), /no place is listed/);
});
