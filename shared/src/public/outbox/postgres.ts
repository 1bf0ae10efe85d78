export * from '../../outbox/postgres/index.ts';
