/** The control API's clock routes, which the package's README lists. Every response contains the resulting time. */
import { parseJsonBody } from '../../edge/json-body.ts';
import type { RestResponse } from '../../edge/rest-error.ts';
import { parseDuration, UNIT_MS } from '../../../../shared/src/input/index.ts';
import { UnsupportedError } from '../../services.ts';
import type { StackClock } from '../stack-clock.ts';

/** Eleven years, which exceeds the toolkit's longest delay. */
const MAX_DURATION_MS = 11 * 366 * UNIT_MS.d;
const DEFAULT_RUN_UNTIL_IDLE_LIMIT = '1h';

/** Handles a clock request. Returns undefined for any other path. */
export async function handleClockRequest(
  clock: StackClock,
  method: string,
  path: string,
  body: Buffer,
): Promise<RestResponse | undefined> {
  const routeMatch = /^\/clock(?:\/([a-z-]+))?$/.exec(path);
  if (routeMatch === null) return undefined;
  const [, name] = routeMatch;
  const expectedMethod = name === undefined ? 'GET' : 'POST';
  if (method !== expectedMethod)
    return errorResponse(405, `${path} does not support ${method}. Expected: ${expectedMethod}.`);
  try {
    switch (name) {
      case undefined:
        return timeResponse(clock);
      case 'freeze':
        clock.freeze();
        return timeResponse(clock);
      case 'resume':
        clock.resume();
        return timeResponse(clock);
      case 'advance': {
        const firedCount = await clock.advance(readDurationField(body, 'by'));
        return timeResponse(clock, { fired: firedCount });
      }
      case 'run-until-idle': {
        const firedCount = await clock.runUntilIdle(
          readDurationField(body, 'limit', DEFAULT_RUN_UNTIL_IDLE_LIMIT),
        );
        return timeResponse(clock, { fired: firedCount });
      }
      default:
        return errorResponse(
          404,
          `Unknown path ${path}. Expected: /clock/advance, /run-until-idle, /freeze, /resume.`,
        );
    }
  } catch (error) {
    if (error instanceof DurationError || error instanceof RangeError)
      return errorResponse(400, error.message);
    if (error instanceof UnsupportedError) return errorResponse(501, error.message);
    return errorResponse(503, error instanceof Error ? error.message : String(error));
  }
}

class DurationError extends Error {}

/** Parses a duration such as `10m`. Throws an error that names the field, its value and the expected format. */
export function readClockDuration(text: unknown, name: string): number {
  const milliseconds = parseDuration(text);
  if (milliseconds !== undefined && milliseconds <= MAX_DURATION_MS) return milliseconds;
  const expectedFormat = 'a duration such as "10m" (an integer followed by ms, s, m, h or d), up to 11 years';
  throw new DurationError(`${name} is ${JSON.stringify(text)}. Expected: ${expectedFormat}.`);
}

function readDurationField(body: Buffer, name: string, defaultValue?: string): number {
  let fields: unknown;
  try {
    fields = body.length === 0 ? {} : parseJsonBody(body);
  } catch (error) {
    throw new DurationError((error as Error).message);
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) {
    throw new DurationError(`The body is ${JSON.stringify(fields)}. Expected: an object with ${name}.`);
  }
  const unknownField = Object.keys(fields).find((key) => key !== name);
  if (unknownField !== undefined)
    throw new DurationError(`${unknownField} is an unknown field. Expected: ${name}.`);
  return readClockDuration((Reflect.get(fields, name) as unknown) ?? defaultValue, name);
}

function timeResponse(clock: StackClock, extraFields: object = {}): RestResponse {
  const nowMs = clock.now();
  return {
    status: 200,
    body: { nowMs, now: new Date(nowMs).toISOString(), frozen: clock.isFrozen(), ...extraFields },
  };
}

const errorResponse = (status: number, error: string): RestResponse => ({ status, body: { error } });
