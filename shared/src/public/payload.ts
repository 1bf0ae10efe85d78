export * from '../payload/index.ts';
