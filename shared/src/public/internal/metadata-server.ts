export * from '../../google/metadata-server.ts';
