/** The toolkit of a rig in a process of its own. It writes its addresses, and ends with its standard input. */
import { startToolkit } from 'pubsub-guarantees-emulator';

// Only `dedup` gets messages.
const toolkit = await startToolkit({ keepDeadLetters: true, swept: [] });
process.stdin.resume().once('end', () => void toolkit.close());
process.stdout.write(`${JSON.stringify(toolkit.addresses)}\n`);
