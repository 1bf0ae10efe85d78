export * from '../../google/send-timeout.ts';
