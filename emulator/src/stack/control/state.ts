/** Builds the response of `GET /state`. */
import type { Faults } from '../../faults/index.ts';
import type { MovableClock } from '../../time/movable-clock.ts';
import type { UnservedPaths } from './unserved-paths.ts';
import type { Servers } from '../servers.ts';
import { SERVICES } from '../../services.ts';
import type { StackState } from '../stack-types.ts';

export type StatePorts = Readonly<{
  addresses: () => object;
  clock: MovableClock;
  servers: Servers;
  notServed: Pick<UnservedPaths, 'counts'>;
  faults: Pick<Faults, 'log'>;
}>;

export function stateOf({ addresses, clock, servers, notServed, faults }: StatePorts): StackState {
  const nowMs = clock.now();
  const nextDueMs = clock.nextDueMs();
  const serverEntries = Object.entries(servers);
  return {
    addresses: addresses(),
    clock: {
      nowMs,
      now: new Date(nowMs).toISOString(),
      frozen: clock.isFrozen(),
      ...(nextDueMs !== undefined && { nextDueMs }),
    },
    ...Object.fromEntries(serverEntries.map(([name, { own }]) => [name, own?.stats() ?? { external: true }])),
    unimplemented: Object.fromEntries(
      SERVICES.filter((name) => servers[name] !== undefined).map((name) => [
        name,
        { ...servers[name]?.own?.unimplemented(), ...notServed.counts(name) },
      ]),
    ),
    faults: faults.log().length,
  };
}
