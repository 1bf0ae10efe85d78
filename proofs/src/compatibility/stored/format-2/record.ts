/**
 * Records the stored state of release ac5f078a:
 *
 *     node --conditions=source proofs/src/compatibility/stored/format-2/record.ts CHECKOUT [STORE...]
 *
 * CHECKOUT is a checkout of the release in which you have run `npm ci`. The stores are firestore, redis, postgres,
 * mongodb and emulator. Record again only to add a scenario, never to make a failing test pass.
 */
import { registerHooks } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const [checkout, ...chosen] = process.argv.slice(2);
if (checkout === undefined) throw new Error('Usage: record.ts CHECKOUT [STORE...]');

// Resolve the packages that this workspace imports in the release's checkout.
const workspace = new URL('../../../', import.meta.url).href;
const parentURL = pathToFileURL(resolve(checkout, 'proofs/package.json')).href;
registerHooks({
  resolve(specifier, context, next) {
    const isPackage = context.parentURL?.startsWith(workspace) === true && !specifier.startsWith('.');
    return next(specifier, isPackage ? { ...context, parentURL } : context);
  },
});
process.stdout.write(`Recording with ${import.meta.resolve('pubsub-guarantees')}\n`);

const recorders: Readonly<Record<string, () => Promise<void>>> = {
  firestore: async () => (await import('./backends/firestore.ts')).recordFirestore(),
  redis: async () => (await import('./backends/redis.ts')).recordRedis(),
  postgres: async () => (await import('./backends/postgres.ts')).recordPostgres(),
  mongodb: async () => (await import('./backends/mongodb.ts')).recordMongodb(),
  emulator: async () => (await import('./backends/emulator.ts')).recordEmulator(),
};
for (const name of chosen.length > 0 ? chosen : Object.keys(recorders)) {
  const record = recorders[name];
  if (record === undefined) throw new Error(`Unknown store "${name}".`);
  await record();
}
