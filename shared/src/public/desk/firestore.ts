export * from '../../desk/firestore.ts';
