export * from '../../policies/firestore.ts';
