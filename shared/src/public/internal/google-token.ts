export * from '../../receive/google-token.ts';
