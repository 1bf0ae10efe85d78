export * from '../../policies/selector.ts';
