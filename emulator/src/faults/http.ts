/**
 * The control API's fault routes:
 *
 * - `GET /faults` returns the plan and its counts. `POST /faults` sets a plan, and `DELETE /faults` removes it.
 * - `POST /faults/restart` takes `{ service, state, downMs }`. It responds when the service is up again or, if `downMs`
 *   is above 0, when it is down.
 * - `GET /log` returns the injected faults. It accepts `service`, `method`, `after` and `limit` (default 1,000).
 */
import { bodyToUtf8 } from '../edge/json-body.ts';
import type { RestResponse } from '../edge/rest-error.ts';
import { parseJsonDocument } from '../../../shared/src/input/index.ts';
import { expectOneOf, rejectUnknownFields, PlanError, expectInteger } from './validators.ts';
import type { Faults } from './faults.ts';
import { parseRestart } from './parse-plan.ts';
import { SERVICES } from './plan.ts';

const DEFAULT_RECORD_LIMIT = 1_000;
const MAX_RECORD_LIMIT = 100_000;

/**
 * Handles a request to a fault route, or returns undefined for any other path. `query` is the query string without its
 * question mark. The promise never rejects.
 */
export function handleFaultRequest(
  faults: Faults,
  method: string,
  path: string,
  query: string,
  body: Buffer,
): Promise<RestResponse> | undefined {
  if (path !== '/faults' && path !== '/faults/restart' && path !== '/log') return undefined;
  return routeRequest(faults, method, path, query, body).catch((error: unknown) => ({
    status: error instanceof PlanError ? 400 : 500,
    body: { error: error instanceof Error ? error.message : String(error) },
  }));
}

async function routeRequest(
  faults: Faults,
  method: string,
  path: string,
  query: string,
  body: Buffer,
): Promise<RestResponse> {
  if (path === '/log') {
    if (method !== 'GET') return methodNotAllowed(method, path, 'GET');
    return { status: 200, body: queryLog(faults, new URLSearchParams(query)) };
  }
  if (path === '/faults/restart') {
    if (method !== 'POST') return methodNotAllowed(method, path, 'POST');
    const { service, ...spec } = parseRestart(parsePlanBody(body));
    await faults.restart(service, spec);
    return { status: 200, body: { service, ...spec } };
  }
  if (method === 'POST') faults.set(parsePlanBody(body));
  else if (method === 'DELETE') faults.clear();
  else if (method !== 'GET') return methodNotAllowed(method, path, 'GET, POST, DELETE');
  return { status: 200, body: planStatus(faults) };
}

function planStatus(faults: Faults): object {
  const { seed, rules } = faults.plan();
  const fireCounts = faults.fired();
  return {
    seed,
    rules: rules.map((rule, index) => ({ ...rule, fired: fireCounts[index] })),
    recorded: faults.log().length,
    dropped: faults.dropped(),
  };
}

function queryLog(faults: Faults, query: URLSearchParams): object {
  rejectUnknownFields('', Object.fromEntries(query), ['service', 'method', 'after', 'limit']);
  const service = query.get('service');
  const method = query.get('method');
  if (service !== null) expectOneOf('service', service, SERVICES);
  const afterSequence = integerParameter(query, 'after', 0, 0, Number.MAX_SAFE_INTEGER);
  const limit = integerParameter(query, 'limit', DEFAULT_RECORD_LIMIT, 1, MAX_RECORD_LIMIT);
  const records = faults
    .log()
    .filter(
      (record) =>
        record.sequence > afterSequence &&
        (service === null || record.service === service) &&
        (method === null || record.method === method),
    );
  return {
    records: records.slice(0, limit),
    left: Math.max(records.length - limit, 0),
    dropped: faults.dropped(),
  };
}

function integerParameter(
  query: URLSearchParams,
  name: string,
  defaultValue: number,
  min: number,
  max: number,
): number {
  const rawValue = query.get(name);
  if (rawValue === null) return defaultValue;
  return expectInteger(name, /^\d+$/.test(rawValue) ? Number(rawValue) : rawValue, min, max);
}

/**
 * Parses a request body by the same rules as a JSON file, because a plan is usually a file sent with curl. Throws a
 * PlanError if the body is invalid.
 */
export function parsePlanBody(body: Buffer): unknown {
  try {
    return parseJsonDocument(bodyToUtf8(body).toString(), 'the body').value;
  } catch (error) {
    throw new PlanError((error as Error).message);
  }
}

const methodNotAllowed = (method: string, path: string, allowedMethods: string): RestResponse => ({
  status: 405,
  body: { error: `${path} does not support ${method}. Expected: ${allowedMethods}.` },
});
