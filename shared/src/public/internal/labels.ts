export * from '../../desk/core/labels.ts';
