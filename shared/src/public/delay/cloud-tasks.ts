/** `pubsub-guarantees/delay/cloud-tasks`: a deprecated path for `pubsub-guarantees/tasks/cloud-tasks`. */
export * from '../../legacy/cloud-tasks.ts';
