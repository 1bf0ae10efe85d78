/** Read-only views of the servers' state. */
import type { TasksLook } from '../cloud-tasks/look.ts';
import type { FirestoreLook } from '../firestore/look.ts';
import type { PubsubLook } from '../pubsub/look.ts';

/** A view is absent if its service is not running or runs on an external emulator. */
export type Looks = Readonly<{ pubsub?: PubsubLook; tasks?: TasksLook; firestore?: FirestoreLook }>;
