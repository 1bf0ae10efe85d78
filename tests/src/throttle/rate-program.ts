/** One process of the rate run. It prints each handler's start, and each warning or error, as a line of JSON. */
import { Redis } from 'ioredis';
import { guarantees } from 'pubsub-guarantees/app';

const print = (line: object): boolean => process.stdout.write(`${JSON.stringify(line)}\n`);
const problem = (text: string): boolean => print({ problem: text });

// Without the stack's clock, Redis uses its own, as it does in production.
delete process.env['LOCAL_STACK_CONTROL'];
const app = guarantees({
  redis: new Redis(process.env['REDIS_URL'] ?? ''),
  log: { info() {}, warn: problem, error: problem },
});
app.subscribe('sync', (message) => print({ ...message.json<object>(), atMs: Date.now() }));
print({ isReady: true });
