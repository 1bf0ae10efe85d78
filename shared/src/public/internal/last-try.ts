export { endAfterLastTry, trackRun } from '../../delay/last-try.ts';
