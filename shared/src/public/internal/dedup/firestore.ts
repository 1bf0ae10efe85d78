export * from '../../../dedup/firestore/index.ts';
