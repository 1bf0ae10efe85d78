/**
 * Runs ordered, batched and delayed work with `closeTimeout: '3s'`, and prints each body that it starts and finishes.
 * The handler of a body that ends in `stuck` never returns. SIGUSR2 calls `close()` and then exits.
 * The argument `telemetry` adds a SIGTERM listener that exits without waiting.
 */
import { setTimeout } from 'node:timers/promises';
import { guarantees } from 'pubsub-guarantees/app';

const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const app = guarantees({ closeTimeout: '3s' });
const handlerTimeout = '60m';

async function handle(message: { json(): unknown }): Promise<void> {
  const body = String(message.json());
  print(`start ${body}`);
  await (body.endsWith('stuck') ? new Promise(() => {}) : setTimeout(300));
  print(`done ${body}`);
}

app.subscribe('ordered', handle);
app.subscribe('delayed', handle, { handlerTimeout });
app.subscribe('batched', (messages) => Promise.all(messages.map(handle)), {
  handlerTimeout,
  batch: { maxMessages: 2, maxWait: '10m' },
});
// Many telemetry files end the process as soon as they have flushed.
if (process.argv.includes('telemetry'))
  process.on('SIGTERM', () => void setTimeout(50).then(() => process.exit(0)));
process.once('SIGUSR2', () => {
  void app.close().then(async () => {
    print('closed');
    // Stays alive until Google's clients have retried again, to check that those retries do not crash the process.
    await setTimeout(2_000);
    process.exit(0);
  });
});
