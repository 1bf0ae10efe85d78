export * from '../../sagas/postgres/index.ts';
