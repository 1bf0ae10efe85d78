export * from '../../../shared/src/config/index.ts';
