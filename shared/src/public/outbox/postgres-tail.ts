export * from '../../outbox/postgres/tail.ts';
