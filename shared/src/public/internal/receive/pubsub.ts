export * from '../../../receive/pubsub.ts';
