/**
 * What each command of `outbox` does, and what it prints. Nothing is printed before the store has answered.
 */
import { PermanentError } from '../core/errors.ts';
import { resume, skip } from '../outbox/operations.ts';
import type { RelayStore, OutboxFailures, RetryingStream } from '../outbox/outbox-store.ts';
import type { StreamRef } from '../outbox/rows.ts';
import { columns, type Printed, shown } from './usage.ts';

export type OutboxCommand =
  | Readonly<{ kind: 'list'; limit: number }>
  | Readonly<{ kind: 'resume'; key: string; epoch?: string }>
  | Readonly<{ kind: 'skip'; key: string; epoch?: string; number: number }>
  | Readonly<{ kind: 'reopen'; row: string }>;

export async function runOutbox(store: RelayStore, command: OutboxCommand): Promise<Printed> {
  switch (command.kind) {
    case 'list': {
      const failures = await store.listFailures(command.limit);
      const streams = failures.streams.map(({ ref, sent, blocked }) => ({ ...ref, sent, ...blocked }));
      const retrying = await store.listRetrying?.(command.limit);
      const lines = [...failureLines(failures), ...retryingLines(retrying ?? [])];
      return {
        object: { streams, rows: failures.rows, ...(retrying && { retrying }) },
        lines: lines.length > 0 ? lines : ['no stream is blocked, and no row has failed'],
      };
    }
    case 'resume': {
      const ref = await streamOf(store, command);
      const resumed = await resume(store, ref);
      const line = resumed
        ? 'resumed: the next pass of a relay goes on with it'
        : 'nothing to do: it is not blocked';
      return { object: { ...ref, resumed }, lines: [line] };
    }
    case 'skip': {
      const { number } = command;
      const ref = await streamOf(store, command);
      const skipped = (await skip(store, ref, number)) !== undefined;
      const line = skipped
        ? `skipped ${number}: the next pass of a relay goes on behind it`
        : `nothing to do: the stream has passed ${number}, or nothing of it was ever relayed`;
      return { object: { ...ref, number, skipped }, lines: [line] };
    }
    case 'reopen': {
      const { row } = command;
      const reopened = await store.reopen(row);
      const line = reopened
        ? 'put back: the next pass of a relay publishes it'
        : 'nothing to do: no row of this name has failed for good';
      return { object: { row, reopened }, lines: [line] };
    }
  }
}

async function streamOf(
  store: RelayStore,
  { key, epoch }: Readonly<{ key: string; epoch?: string }>,
): Promise<StreamRef> {
  if (epoch !== undefined) return { key, epoch };
  const ref = await store.streamOf(key);
  if (ref !== undefined) return ref;
  throw new PermanentError(
    'STREAM_UNKNOWN',
    `no publisher took a number for ${shown(key)}; --epoch names a stream`,
  );
}

function retryingLines(streams: readonly RetryingStream[]): readonly string[] {
  if (streams.length === 0) return [];
  const cells = streams.map(({ key, number, attempts, epoch, topic }) => [
    shown(key),
    String(number),
    String(attempts),
    shown(epoch),
    shown(topic),
  ]);
  return [
    `These streams are being retried. Fix the error in the relay's log, or run "outbox skip KEY NUMBER".`,
    ...columns([['KEY', 'NUMBER', 'ATTEMPTS', 'EPOCH', 'TOPIC'], ...cells]),
  ];
}

function failureLines({ streams, rows }: OutboxFailures): readonly string[] {
  const ofStreams = streams.map(({ ref, sent, blocked }) => [
    shown(ref.key),
    String(blocked.number),
    String(sent),
    shown(ref.epoch),
    `${shown(blocked.code)}: ${shown(blocked.text)}`,
  ]);
  const ofRows = rows.map(({ id, code, text }) => [id, `${shown(code)}: ${shown(text)}`]);
  return [
    ...(streams.length === 0 ? [] : columns([['KEY', 'NUMBER', 'SENT', 'EPOCH', ''], ...ofStreams])),
    ...(rows.length === 0 ? [] : columns([['ROW', ''], ...ofRows])),
  ];
}
