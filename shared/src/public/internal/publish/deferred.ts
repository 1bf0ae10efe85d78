export * from '../../../publish/deferred.ts';
