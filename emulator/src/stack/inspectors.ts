/** Views of the servers' state. */
import type { TasksLook } from '../cloud-tasks/inspector.ts';
import type { FirestoreLook } from '../firestore/inspector.ts';
import type { PubsubLook } from '../pubsub/inspector.ts';

/** A view is absent if its service is not running or runs on an external emulator. */
export type Looks = Readonly<{ pubsub?: PubsubLook; tasks?: TasksLook; firestore?: FirestoreLook }>;
