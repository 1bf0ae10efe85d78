/** Deprecated options of `pubsub-guarantees/receive/pubsub`. */
import type { PubSub, Subscription } from '@google-cloud/pubsub';
import type { Duration } from '../core/duration.ts';
import type { Handler } from '../core/handler.ts';
import * as current from '../receive/pubsub.ts';
import { withRenamedOptions } from './rename.ts';

export type ReceiveOptions = current.ReceiveOptions &
  Readonly<{
    /** @deprecated Use `handlerTimeout`. */
    timeout?: Duration;
  }>;

export const receive: typeof current.receive &
  ((subscription: Subscription, handler: Handler, options: ReceiveOptions) => current.Receiver) =
  withRenamedOptions(current.receive, 2, { timeout: 'handlerTimeout' });

type SubscriptionWindowsReader = typeof current.subscriptionWindows;
type WindowsOptions = NonNullable<Parameters<SubscriptionWindowsReader>[2]> &
  Readonly<{
    /** @deprecated Use `callTimeout`. */
    timeout?: Duration;
  }>;

export const subscriptionWindows: SubscriptionWindowsReader &
  ((
    client: PubSub,
    subscription: string,
    options?: WindowsOptions,
  ) => ReturnType<SubscriptionWindowsReader>) = withRenamedOptions(current.subscriptionWindows, 2, {
  timeout: 'callTimeout',
});
