/**
 * Stays alive like a server. After a shutdown signal, it drains until SIGUSR2. The arguments add other signal
 * listeners: `own-sigint`, `raises-again`, `second-copy` (of the library), and `signal-exit-3` or `signal-exit-4`,
 * which imitate the signal-exit package.
 */
import { once } from 'node:events';
import type * as Drain from '#shared/async/drain-on-sigterm.ts';

const MODULE = new URL('../../../shared/src/async/drain-on-sigterm.ts', import.meta.url).href;
const has = (part: string): boolean => process.argv.includes(part);
const print = (line: string): boolean => process.stdout.write(`${line}\n`);

const emitter = { count: 1 };
if (has('signal-exit-3')) Reflect.set(process, '__signal_exit_emitter__', emitter);
if (has('signal-exit-4')) Reflect.set(globalThis, Symbol.for('signal-exit emitter'), emitter);
if (has('signal-exit-3') || has('signal-exit-4')) {
  process.on('SIGTERM', function cleanUp() {
    if (process.listenerCount('SIGTERM') !== emitter.count) return;
    process.off('SIGTERM', cleanUp);
    process.kill(process.pid, 'SIGTERM');
  });
}
if (has('own-sigint')) process.on('SIGINT', () => print('own'));
if (has('raises-again')) process.once('SIGINT', () => process.kill(process.pid, 'SIGINT'));

const finished = once(process, 'SIGUSR2');
for (const url of has('second-copy') ? [MODULE, `${MODULE}?copy`] : [MODULE]) {
  const { drainOnSigterm } = (await import(url)) as typeof Drain;
  drainOnSigterm(async () => {
    print('draining');
    // Emits a second SIGINT in the same tick, as happens when npm forwards a Ctrl-C.
    if (has('forwarded')) process.emit('SIGINT', 'SIGINT');
    await finished;
    print('drained');
  });
}
setInterval(() => {}, 1_000);
print('ready');
