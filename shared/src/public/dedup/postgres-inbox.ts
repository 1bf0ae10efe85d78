export * from '../../dedup/postgres-inbox/index.ts';
