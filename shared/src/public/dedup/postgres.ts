export * from '../../dedup/postgres/index.ts';
