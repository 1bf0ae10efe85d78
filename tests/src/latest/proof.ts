import fc from 'fast-check';
import { asThread, type Runs, search, type Searched, searchInThreads } from '../engine/search.ts';
import { asBuilt, play } from './play.ts';
import { schedules } from './schedule.ts';

export const prove = (runs: Runs): Promise<Searched> => searchInThreads(import.meta.url, runs);

const withTies = schedules.map((schedule) => ({ ...schedule, format: 'tie' as const }));
const allSchedules = fc.oneof({ arbitrary: schedules, weight: 2 }, { arbitrary: withTies, weight: 1 });

await asThread((runs) => search(allSchedules, (schedule, died) => play(asBuilt, schedule, died), runs));
