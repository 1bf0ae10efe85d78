/** Checks the deduplication invariants of the row-based store on random schedules, in worker threads. */
import { asThread, type Runs, search, type Searched, searchInThreads } from '../engine/search.ts';
import { everyPlace, type Place } from './await-sites.ts';
import { playRows, rowsAsBuilt } from './row-play.ts';
import { schedules } from './schedule.ts';

export const proveRows = (runs: Runs): Promise<Searched> => searchInThreads(import.meta.url, runs);

export const rowPlaces = (): readonly Place[] => everyPlace('row-claims.ts');

await asThread((runs) => {
  const places = rowPlaces();
  return search(schedules, (schedule, died) => playRows(rowsAsBuilt, schedule, { places, died }), runs);
});
