export * from '../attributes/index.ts';
