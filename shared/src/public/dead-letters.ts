export * from '../dead-letter/index.ts';
