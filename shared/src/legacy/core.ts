/** Deprecated options of functions that the root entry point still exports. */
import { systemClock } from '../core/clock.ts';
import * as log from '../core/log.ts';
import type { OutgoingMessage } from '../core/message.ts';
import * as compose from '../publish/compose-message.ts';
import { withRenamedOptions } from './rename.ts';

export type JsonLogOptions = log.JsonLogOptions &
  Readonly<{
    /** @deprecated Use `projectId`. */
    project?: string;
  }>;

export const jsonLog: typeof log.jsonLog &
  ((write: (line: string) => void, options?: JsonLogOptions) => log.Log) = withRenamedOptions(
  log.jsonLog,
  1,
  { project: 'projectId' },
);

type ComposeOptions = compose.ComposeOptions &
  Readonly<{
    /** @deprecated Use `clock`. */
    now?: () => number;
  }>;

export const outgoing: typeof compose.outgoing &
  ((topic: string, parts: compose.MessageParts, options?: ComposeOptions) => OutgoingMessage) = (
  topic: string,
  parts: compose.MessageParts,
  options?: ComposeOptions,
) => {
  if (typeof options?.now !== 'function') return compose.outgoing(topic, parts, options);
  const { now, ...rest } = options;
  return compose.outgoing(topic, parts, { clock: { ...systemClock(), now }, ...rest });
};
