import { catchMutants } from '../engine/catch-mutants.ts';
import { mutants } from './mutants.ts';
import { asBuilt, play } from './play.ts';
import { directedSchedules, schedules } from './schedule.ts';

/** Fewer schedules than in other suites, because each job schedule is long. */
const runs = { seed: 20_260_101, numRuns: 120 + directedSchedules.length, examples: directedSchedules };

catchMutants({ asBuilt, mutants, schedules, play }, runs);
