export * from '../sagas/index.ts';
