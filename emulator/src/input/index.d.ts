export * from '../../../shared/src/input/index.ts';
