export * from '../orm/index.ts';
