/** Runs the whole local stack, like `npm start`. It prints its addresses and exits when standard input closes. */
import { startToolkit } from 'pubsub-guarantees-emulator';

const toolkit = await startToolkit();
process.stdout.write(`${JSON.stringify(toolkit.addresses)}\n`);
process.stdin.once('end', () => void toolkit.close().then(() => process.exit(0))).resume();
