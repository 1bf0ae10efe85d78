export * from '../../tasks/cloud-tasks.ts';
