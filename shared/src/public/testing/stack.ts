export * from '../../testing/stack/index.ts';
