export * from '../../jobs/postgres/index.ts';
