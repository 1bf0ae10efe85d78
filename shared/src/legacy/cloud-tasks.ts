/** The exports of the deprecated entry point `pubsub-guarantees/delay/cloud-tasks`. */
import type { CloudTasksClient } from '@google-cloud/tasks';
import type { Duration } from '../core/duration.ts';
import * as current from '../tasks/cloud-tasks.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';
import { withRenamedOptions } from './rename.ts';

export {
  /** @deprecated Import it from `pubsub-guarantees/tasks/cloud-tasks`. */
  cloudTasksClient,
  /** @deprecated Import it from `pubsub-guarantees/tasks/cloud-tasks`. */
  type TaskTarget,
  /** @deprecated Import it from `pubsub-guarantees/tasks/cloud-tasks`. */
  timestampOf,
} from '../tasks/cloud-tasks.ts';

/**
 * @deprecated Import it from `pubsub-guarantees/tasks/cloud-tasks`, where `timeout` is `callTimeout` and `patience` is
 * `retryTimeout`.
 */
export type CloudTasksOptions = current.CloudTasksOptions &
  Readonly<{ timeout?: Duration; patience?: Duration }>;

/** @deprecated Import it from `pubsub-guarantees/tasks/cloud-tasks`. */
export const cloudTasksQueue: (client: CloudTasksClient, options: CloudTasksOptions) => TaskQueue =
  withRenamedOptions(current.cloudTasksQueue, 1, { timeout: 'callTimeout', patience: 'retryTimeout' });
