/** Deprecated options of `pubsub-guarantees/publish/pubsub`. */
import type { PubSub } from '@google-cloud/pubsub';
import type { Duration } from '../core/duration.ts';
import * as current from '../publish/pubsub.ts';
import { withRenamedOptions } from './rename.ts';

export type PubsubPublisherOptions = current.PubsubPublisherOptions &
  Readonly<{
    /** @deprecated Use `publishTimeout`. */
    timeout?: Duration;
  }>;

export const pubsubPublisher: typeof current.pubsubPublisher &
  ((client: PubSub, options?: PubsubPublisherOptions) => current.PubsubPublisher) = withRenamedOptions(
  current.pubsubPublisher,
  1,
  { timeout: 'publishTimeout' },
);
