/** Runs the local stack for the Desk benchmarks. It prints its addresses and exits when standard input closes. */
import { startToolkit } from 'pubsub-guarantees-emulator';

// No sweeps are needed, because only `dedup` receives messages.
const toolkit = await startToolkit({ keepDeadLetters: true, swept: [] });
process.stdin.resume().once('end', () => void toolkit.close());
process.stdout.write(`${JSON.stringify(toolkit.addresses)}\n`);
