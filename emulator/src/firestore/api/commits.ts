/** Implements Commit (atomic), BatchWrite (independent writes), BeginTransaction and Rollback. */
import { status } from '@grpc/grpc-js';
import { invalidArgument, StatusError } from '../../edge/status.ts';
import type { CommitResult, Database } from '../database/database.ts';
import { parseDatabase } from '../values/names.ts';
import {
  type BatchWriteRequest,
  type BeginRequest,
  type CommitRequest,
  parseOptions,
  type RollbackRequest,
  toWireTime,
} from './requests.ts';
import type { WireWrite } from '../database/writes.ts';

type DatabaseLookup = (name: string) => Database;

/** The maximum size of a write request (https://firebase.google.com/docs/firestore/quotas, 10 MiB). */
const MAX_REQUEST_BYTES = 10 * 1024 * 1024;

/** Throws INVALID_ARGUMENT if a request exceeds the real service's size limit. */
export function checkRequestSize(bytes: number): void {
  if (bytes > MAX_REQUEST_BYTES) {
    throw invalidArgument(
      `Request payload size exceeds the limit: ${MAX_REQUEST_BYTES} bytes (it has ${bytes})`,
    );
  }
}

export async function commit(getDatabase: DatabaseLookup, request: CommitRequest, signal: AbortSignal) {
  const transaction = request.transaction.length === 0 ? undefined : request.transaction;
  const database = getDatabase(parseDatabase(request.database));
  const commitResult = await database.commit(request.writes, transaction, signal);
  return { writeResults: writeResults(commitResult), commitTime: toWireTime(commitResult.commitTime) };
}

export async function batchWrite(
  getDatabase: DatabaseLookup,
  request: BatchWriteRequest,
  signal: AbortSignal,
) {
  const database = getDatabase(parseDatabase(request.database));
  const names = request.writes.map(documentNameOf);
  const duplicateName = names.find((name, i) => name !== undefined && names.indexOf(name) !== i);
  if (duplicateName !== undefined) {
    throw invalidArgument(`a BatchWrite may write a document once only; it writes ${duplicateName} twice`);
  }
  const outcomes = await Promise.all(
    request.writes.map((write) => commitSingleWrite(database, write, signal)),
  );
  return {
    writeResults: outcomes.map(({ result }) => result),
    status: outcomes.map(({ code, message }) => ({ code, message })),
  };
}

export function beginTransaction(getDatabase: DatabaseLookup, request: BeginRequest) {
  const options = parseOptions(request.options);
  return { transaction: getDatabase(parseDatabase(request.database)).begin(options) };
}

export function rollback(getDatabase: DatabaseLookup, request: RollbackRequest) {
  getDatabase(parseDatabase(request.database)).rollback(request.transaction);
  return {};
}

async function commitSingleWrite(database: Database, write: WireWrite, signal: AbortSignal) {
  try {
    const [result] = writeResults(await database.commit([write], undefined, signal));
    return { result, code: status.OK, message: '' };
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return { result: { updateTime: null, transformResults: [] }, code: error.code, message: error.message };
  }
}

const writeResults = ({ results }: CommitResult) =>
  results.map(({ updateTime, transformResults }) => ({
    updateTime: toWireTime(updateTime),
    transformResults,
  }));

const documentNameOf = (write: WireWrite): string | undefined =>
  write.update?.name ?? write.delete ?? write.transform?.document;
