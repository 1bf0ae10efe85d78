export { claimsUntilCutoff } from '../../../dedup/until-cutoff.ts';
