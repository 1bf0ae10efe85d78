export * from '../../tasks/cloud-tasks-queue.ts';
