export * from '../delay/index.ts';
