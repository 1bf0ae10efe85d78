import { catchMutants } from '../../engine/catch-mutants.ts';
import { THIS_TREE } from './deployment.ts';
import { mutants } from './mutants.ts';
import { playHistory } from './play.ts';
import { schedules } from './schedule.ts';

await catchMutants(
  {
    asBuilt: THIS_TREE,
    mutants,
    schedules,
    play: async (code, schedule) => (await playHistory(code, schedule)).violations,
  },
  { numRuns: 100, caughtBy: [29, 7, 1] },
);
