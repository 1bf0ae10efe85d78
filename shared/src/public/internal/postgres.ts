export * from '../../postgres/settings.ts';
