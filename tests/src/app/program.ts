/**
 * A test program with two modes. `publish` publishes one message and never calls `close()`. `subscribe NAME [BODY]`
 * prints each body that it handles, and blocks in the handler for BODY until SIGUSR2.
 */
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { guarantees } from 'pubsub-guarantees/app';

const [mode, name = '', stalled] = process.argv.slice(2);
const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const app = guarantees();

if (mode === 'publish') print(await app.publish(name, 'from a script'));
else {
  app.subscribe(name, async (message) => {
    const body = message.json<string>();
    if (body === stalled) {
      const resumed = once(process, 'SIGUSR2');
      print(`stalled in ${body}`);
      await resumed;
      // A shutdown that does not wait for the handler would end the process here.
      await setTimeout(200);
    }
    print(body);
  });
}
