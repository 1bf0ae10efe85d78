export * from '../../../tasks/until-cutoff.ts';
