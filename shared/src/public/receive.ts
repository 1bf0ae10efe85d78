export * from '../receive/index.ts';
