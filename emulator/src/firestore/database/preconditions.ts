/**
 * Write preconditions on the existing document. Clients distinguish the three kinds of failure by their codes:
 * ALREADY_EXISTS, NOT_FOUND and FAILED_PRECONDITION.
 */
import { status } from '@grpc/grpc-js';
import { invalidArgument, notFound, StatusError } from '../../edge/status.ts';
import type { Doc } from '../values/doc.ts';
import { fromWire, type Microseconds, type WireTimestamp } from '../values/time.ts';

export type WirePrecondition = Readonly<{
  conditionType?: string;
  exists?: boolean;
  updateTime?: WireTimestamp;
}> | null;

export type Precondition =
  | Readonly<{ kind: 'exists'; exists: boolean }>
  | Readonly<{ kind: 'updateTime'; updateTime: Microseconds }>;

/**
 * The service rejects an update time that is one hour in the future (per the Python client's system tests). The
 * one-minute limit is chosen for this emulator.
 */
const MAX_FUTURE_MICROSECONDS: Microseconds = 60_000_000;

export function parsePrecondition(wirePrecondition: WirePrecondition): Precondition | undefined {
  if (wirePrecondition === null || wirePrecondition.conditionType === undefined) return undefined;
  if (wirePrecondition.conditionType === 'exists')
    return { kind: 'exists', exists: wirePrecondition.exists === true };
  if (wirePrecondition.conditionType === 'updateTime' && wirePrecondition.updateTime !== undefined) {
    return {
      kind: 'updateTime',
      updateTime: fromWire(wirePrecondition.updateTime, 'current_document.update_time'),
    };
  }
  throw invalidArgument(`the precondition ${wirePrecondition.conditionType} is not known`);
}

export function checkPrecondition(
  precondition: Precondition | undefined,
  doc: Doc | undefined,
  name: string,
  now: Microseconds,
): void {
  if (precondition === undefined) return;
  if (precondition.kind === 'updateTime') {
    if (doc?.updateTime === precondition.updateTime) return;
    if (precondition.updateTime > now + MAX_FUTURE_MICROSECONDS)
      throw invalidArgument(`current_document.update_time is in the future: ${name}`);
    throw new StatusError(
      status.FAILED_PRECONDITION,
      `the stored version (${doc?.updateTime ?? 0}) does not match the required base version (${precondition.updateTime}): ${name}`,
    );
  }
  if (precondition.exists && doc === undefined) throw notFound(`No document to update: ${name}`);
  if (!precondition.exists && doc !== undefined) {
    throw new StatusError(status.ALREADY_EXISTS, `Document already exists: ${name}`);
  }
}
