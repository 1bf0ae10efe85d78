export * from '../../jobs/mongodb/index.ts';
