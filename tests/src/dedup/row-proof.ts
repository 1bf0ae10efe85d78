/** Checks the deduplication invariants of the row-based store on random schedules, in worker threads. */
import { asThread, type Runs, search, type Searched, searchInThreads } from '../engine/search.ts';
import { playRows, rowsAsBuilt } from './row-play.ts';
import { schedules } from './schedule.ts';

export const proveRows = (runs: Runs): Promise<Searched> => searchInThreads(import.meta.url, runs);

await asThread((runs) => search(schedules, (schedule, died) => playRows(rowsAsBuilt, schedule, died), runs));
