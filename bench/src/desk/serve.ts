/** The toolkit of a rig in a process of its own. It sends its addresses, and ends when its parent disconnects. */
import { startToolkit } from 'pubsub-guarantees-emulator';

// Only `dedup` gets messages.
const toolkit = await startToolkit({ keepDeadLetters: true, swept: [] });
process.once('disconnect', () => void toolkit.close());
process.send?.(toolkit.addresses);
