export * from '../../sagas/firestore/index.ts';
