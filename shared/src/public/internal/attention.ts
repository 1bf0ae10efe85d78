export * from '../../desk/attention.ts';
