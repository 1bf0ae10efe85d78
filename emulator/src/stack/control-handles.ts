/** The routes of the control API. */
import { parsePlanBody } from '../faults/http.ts';
import { answerFaults, type Faults } from '../faults/index.ts';
import { definitionOf } from '../edge/protos.ts';
import { type RestHandler, restOver } from '../edge/rest.ts';
import type { RestAnswer } from '../edge/rest-error.ts';
import { answerClock } from './clock-api.ts';
import type { Closers } from './closers.ts';
import type { NotServed } from './not-served.ts';
import type { Servers } from './servers.ts';
import { SERVICES, UnsupportedError } from './services.ts';
import type { StackClock } from './stack-clock.ts';
import { assertFaultsOf } from './stack-faults.ts';
import { stateApi, type StatePorts } from './state-api.ts';

export type HandlePorts = StatePorts &
  Readonly<{
    clock: StackClock;
    faults: Faults;
    servers: Servers;
    notServed: Pick<NotServed, 'answer'>;
    /** Returns the public key that verifies the stack's OIDC tokens. */
    jwks: () => unknown;
    closers: Pick<Closers, 'add'>;
  }>;

/** Builds the route handlers, which are the first arguments of `startControl`. */
export function controlHandles({
  clock,
  faults,
  servers,
  notServed,
  jwks,
  closers,
  ...state
}: HandlePorts): readonly [readonly RestHandler[], Readonly<Record<string, () => unknown>>] {
  const rests = SERVICES.flatMap((name) =>
    servers[name] ? restOver(servers[name].address, definitionOf(name)) : [],
  );
  for (const { close } of rests) closers.add(async () => close());
  const handles: readonly RestHandler[] = [
    stateApi(state),
    (method, path, _, body) => answerClock(clock, method, path, body),
    async (method, path, _, body) => faultsRefused(servers, method, path, body),
    async (method, path, query, body) => answerFaults(faults, method, path, query, body),
    ...rests.map(({ handle }) => handle),
    async (method, path) => notServed.answer(servers, method, path),
  ];
  return [handles, { '/oidc/jwks': jwks }];
}

/**
 * Rejects a fault plan for a service that this stack does not run. The faults handler reports all other errors in the
 * plan.
 */
function faultsRefused(servers: Servers, method: string, path: string, body: Buffer): RestAnswer | undefined {
  if (method !== 'POST' || path !== '/faults') return undefined;
  try {
    assertFaultsOf(servers, parsePlanBody(body));
  } catch (error) {
    if (error instanceof UnsupportedError) return { status: 501, body: { error: error.message } };
  }
  return undefined;
}
