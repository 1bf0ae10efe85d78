/** The routes of the control API. */
import { parsePlanBody } from '../../faults/http.ts';
import { handleFaultRequest, type Faults } from '../../faults/index.ts';
import { definitionOf } from '../../edge/protos.ts';
import { type RestHandler, createRestGateway } from '../../edge/rest.ts';
import type { RestResponse } from '../../edge/rest-error.ts';
import { handleClockRequest } from './clock-api.ts';
import type { Closers } from '../../lifecycle/closers.ts';
import type { UnservedPaths } from './unserved-paths.ts';
import type { Servers } from '../servers.ts';
import { SERVICES, UnsupportedError } from '../../services.ts';
import type { StackClock } from '../stack-clock.ts';
import { assertFaultsSupported } from '../stack-faults.ts';
import { stateApi, type StatePorts } from './state-api.ts';

export type ControlRoutePorts = StatePorts &
  Readonly<{
    clock: StackClock;
    faults: Faults;
    servers: Servers;
    notServed: Pick<UnservedPaths, 'answer'>;
    /** Returns the public key that verifies the stack's OIDC tokens. */
    jwks: () => unknown;
    closers: Pick<Closers, 'add'>;
  }>;

/** Builds the route handlers, which are the first arguments of `startControl`. */
export function createControlRoutes({
  clock,
  faults,
  servers,
  notServed,
  jwks,
  closers,
  ...statePorts
}: ControlRoutePorts): readonly [readonly RestHandler[], Readonly<Record<string, () => unknown>>] {
  const restProxies = SERVICES.flatMap((name) =>
    servers[name] ? createRestGateway(servers[name].address, definitionOf(name)) : [],
  );
  for (const { close } of restProxies) closers.add(async () => close());
  const handlers: readonly RestHandler[] = [
    stateApi(statePorts),
    (method, path, _, body) => handleClockRequest(clock, method, path, body),
    async (method, path, _, body) => rejectUnsupportedFaults(servers, method, path, body),
    async (method, path, query, body) => handleFaultRequest(faults, method, path, query, body),
    ...restProxies.map(({ handle }) => handle),
    async (method, path) => notServed.answer(servers, method, path),
  ];
  return [handlers, { '/oidc/jwks': jwks }];
}

/**
 * Rejects a fault plan for a service that this stack does not run. The faults handler reports all other errors in the
 * plan.
 */
function rejectUnsupportedFaults(
  servers: Servers,
  method: string,
  path: string,
  body: Buffer,
): RestResponse | undefined {
  if (method !== 'POST' || path !== '/faults') return undefined;
  try {
    assertFaultsSupported(servers, parsePlanBody(body));
  } catch (error) {
    if (error instanceof UnsupportedError) return { status: 501, body: { error: error.message } };
  }
  return undefined;
}
