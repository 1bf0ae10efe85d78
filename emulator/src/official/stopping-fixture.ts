/**
 * A test program that starts Google's emulator or a fake one, and prints the PIDs and the port as JSON. It exits on a
 * signal.
 *
 * The first argument sets the response to SIGUSR2: `close` closes the emulator, and `throw` throws an error. If the
 * second argument is `java`, the real emulator is used. If the third is `guard-only`, the kernel's parent-death signal
 * is disabled.
 */
import { freePort } from '../free-ports.ts';
import { onOrphaned } from '../lifecycle/orphan.ts';
import { launch } from './launch.ts';
import { startOfficialPubsub } from './start.ts';
import { supportsParentDeathSignal } from '../lifecycle/spawn-tied.ts';
import { LISTENS, standIn } from './testing.ts';

const [how, what, ties] = process.argv.slice(2);

async function start() {
  if (what === 'java') return startOfficialPubsub();
  const port = await freePort();
  const kernel = ties !== 'guard-only' && supportsParentDeathSignal();
  return { port, ...(await launch({ ...standIn(port, LISTENS), kernel })) };
}

const running = await start();
const stop = (): void => void running.close().then(() => process.exit(0));
process.on('SIGINT', stop);
process.on('SIGTERM', stop);
onOrphaned(stop);
// Keeps this process alive after its emulator exits.
setInterval(() => undefined, 1_000);
process.on('SIGUSR2', () => {
  if (how === 'close') stop();
  else throw new Error('thrown by the fixture');
});
const { pid, guardPid, port } = running;
process.stdout.write(`${JSON.stringify({ self: process.pid, pid, guardPid, port })}\n`);
