export * from '../../policies/stages.ts';
