export * from '../../../publish/pubsub.ts';
export { withoutCopies } from '../../../publish/without-copies.ts';
