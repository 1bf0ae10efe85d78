export * from '../../receive/fetch.ts';
