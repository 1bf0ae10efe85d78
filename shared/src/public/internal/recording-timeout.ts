export * from '../../delay/recording-timeout.ts';
