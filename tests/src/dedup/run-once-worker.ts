/** A process that calls `runOnce` on request. Its parent decides when each piece of work ends, and whether it throws. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter, once as nextEvent } from 'node:events';
import { type Log, silent } from 'pubsub-guarantees';
import { runOnce } from 'pubsub-guarantees/dedup';
import { type StoreAddress, storeAt } from './worker-store.ts';

export type RunOnceTask = Readonly<{ store: StoreAddress; leaseMs: number }>;
export type Command = Readonly<
  { id: number } & ({ kind: 'call'; key: string } | { kind: 'return' | 'throw' })
>;
/** `result` is the call's value, `rethrown` for the work's own error, or the code of any other error. */
export type Report = Readonly<
  { id: number } & (
    | { kind: 'begun' | 'lost its lease' | 'unrecorded' }
    | { kind: 'settled'; result: boolean | string }
  )
>;

const { store, leaseMs } = JSON.parse(process.argv[2] ?? '') as RunOnceTask;
const report = (message: Report): void => void process.send?.(message);
const callId = new AsyncLocalStorage<number>();
const endings = new EventEmitter();
const log: Log = {
  ...silent,
  warn(_message, fields) {
    const id = callId.getStore() ?? -1;
    if (fields?.['event'] === 'dedup_unrecorded') report({ id, kind: 'unrecorded' });
    if (fields?.['event'] === 'dedup_stolen') report({ id, kind: 'lost its lease' });
  },
};
const once = runOnce(await storeAt(store, '1s'), {
  consumer: 'kills',
  lease: `${leaseMs}ms`,
  waitBudget: '500ms',
  log,
});

async function call(id: number, key: string): Promise<void> {
  const failure = new Error('The work failed.');
  const result = await once(key, async ({ signal }) => {
    report({ id, kind: 'begun' });
    const [ending] = await nextEvent(endings, String(id));
    if (signal.aborted) report({ id, kind: 'lost its lease' });
    if (ending === 'throw') throw failure;
  }).catch((error: Error & { code?: string }) =>
    error === failure ? 'rethrown' : (error.code ?? String(error)),
  );
  report({ id, kind: 'settled', result });
}

process.on('message', (command: Command) => {
  if (command.kind === 'call') void callId.run(command.id, call, command.id, command.key);
  else endings.emit(String(command.id), command.kind);
});
process.on('disconnect', () => process.exit());
process.send?.('ready');
