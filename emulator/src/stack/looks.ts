/** Read-only views of the servers' state. */
import type { TasksLook } from '../cloud-tasks/look.ts';
import type { FirestoreLook } from '../firestore/look.ts';
import type { PubsubLook } from '../pubsub/look.ts';

/** Absent: a service that does not run, or that is not this package's. */
export type Looks = Readonly<{ pubsub?: PubsubLook; tasks?: TasksLook; firestore?: FirestoreLook }>;
