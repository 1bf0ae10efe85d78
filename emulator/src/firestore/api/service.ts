/**
 * The gRPC layer of google.firestore.v1.Firestore. It dispatches calls to methods and converts errors to statuses. If a
 * client disconnects or cancels, the call's signal is aborted, which removes the call from every queue. Methods that
 * are not listed here return UNIMPLEMENTED.
 */
import {
  type handleServerStreamingCall,
  type handleUnaryCall,
  Metadata,
  type ServerUnaryCall,
  type ServerWritableStream,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { StatusError, toStatus, unimplemented } from '../../edge/status.ts';
import { unary } from '../../edge/unary.ts';
import type { CallAdmission } from '../../collections/steps.ts';
import type { AbandonedTransactionTracker, TrackedCall } from './abandoned-transactions.ts';
import { batchWrite, beginTransaction, commit, rollback } from './commits.ts';
import type { Database } from '../database/database.ts';
import { createDocument, deleteDocument, updateDocument } from './document-writes.ts';
import type { IndexChecks } from '../indexing/index-check.ts';
import { listen, type OpenStreams } from './listen.ts';
import { listCollectionIds, listDocuments } from './lists.ts';
import { partitionQuery } from './partitions.ts';
import { runAggregationQuery, runQueryMethod } from './queries.ts';
import { batchGetDocuments, getDocument } from './reads.ts';

type HandlerContext = Readonly<{ follow: AbandonedTransactionTracker; log: (line: string) => void }>;

type Method<Request, Answer> = (request: Request, signal: AbortSignal) => Promise<Answer> | Answer;

/**
 * The abort reason for all calls. Every call aborts its signal when it ends, so one error is reused to avoid capturing
 * a stack trace per call.
 */
const CANCELLED_ERROR = new StatusError(status.CANCELLED, 'the call was cancelled');

export function firestoreService(
  getDatabase: (name: string) => Database,
  indexChecks: IndexChecks,
  transactionTracker: AbandonedTransactionTracker,
  log: (line: string) => void,
  streams: OpenStreams,
  callAdmission: CallAdmission,
): UntypedServiceImplementation {
  const context: HandlerContext = { follow: transactionTracker, log };
  const withAdmission =
    <Request, Answer>(
      method: (databases: (name: string) => Database, request: Request, signal: AbortSignal) => Answer,
    ) =>
    async (request: Request, signal: AbortSignal): Promise<Awaited<Answer>> => {
      await callAdmission.enter();
      return await method(getDatabase, request, signal);
    };
  return {
    getDocument: unaryHandler(withAdmission(getDocument), context),
    createDocument: unaryHandler(withAdmission(createDocument), context),
    updateDocument: unaryHandler(withAdmission(updateDocument), context),
    deleteDocument: unaryHandler(withAdmission(deleteDocument), context),
    batchGetDocuments: streamingHandler(withAdmission(batchGetDocuments), context),
    runQuery: streamingHandler(withAdmission(runQueryMethod(indexChecks)), context),
    runAggregationQuery: streamingHandler(withAdmission(runAggregationQuery(indexChecks)), context),
    listDocuments: unaryHandler(withAdmission(listDocuments(indexChecks)), context),
    partitionQuery: unaryHandler(withAdmission(partitionQuery), context),
    listCollectionIds: unaryHandler(withAdmission(listCollectionIds), context),
    listen: listen(getDatabase, indexChecks, (error, method) => toStatus(error, method, log), streams),
    beginTransaction: unaryHandler(withAdmission(beginTransaction), context),
    rollback: unaryHandler(withAdmission(rollback), context),
    commit: unaryHandler(withAdmission(commit), context),
    batchWrite: unaryHandler(withAdmission(batchWrite), context),
    // Wrapped in `streamingHandler` so that the client gets the error immediately instead of retrying.
    executePipeline: streamingHandler(unimplementedMethod('ExecutePipeline'), context),
  };
}

const unimplementedMethod = (name: string) => (): never => {
  throw unimplemented(`${name} is not implemented`);
};

/** Wraps a unary method so that its transaction ends when the client disconnects. */
function unaryHandler<Request extends object, Answer>(
  method: Method<Request, Answer>,
  { follow, log }: HandlerContext,
): handleUnaryCall<Request, Answer> {
  return unary(log, (request, call) =>
    follow.during(describeCall(call), async () => method(request, abortSignalOf(call))),
  );
}

function streamingHandler<Request, Answer>(
  method: Method<Request, readonly Answer[]>,
  { follow, log }: HandlerContext,
): handleServerStreamingCall<Request, Answer> {
  return (call) => {
    const respond = async (): Promise<void> => {
      try {
        const signal = abortSignalOf(call);
        const responses = await follow.during(describeCall(call), async () => method(call.request, signal));
        for (const message of responses) call.write(message);
        call.end();
      } catch (error) {
        // Send headers first. Without them, the client treats the error as a broken connection, and google-gax retries
        // twice, for several seconds, before it reports the error.
        call.sendMetadata(new Metadata());
        call.emit('error', toStatus(error, call.getPath(), log));
      }
    };
    void respond();
  };
}

const describeCall = (call: AnyCall): TrackedCall => ({
  peer: call.getPeer(),
  method: call.getPath(),
  request: call.request,
});

type AnyCall = Readonly<{ request: unknown; getPeer(): string; getPath(): string }>;

function abortSignalOf<Request, Answer>(
  call: ServerUnaryCall<Request, Answer> | ServerWritableStream<Request, Answer>,
): AbortSignal {
  const controller = new AbortController();
  if (call.cancelled) controller.abort(CANCELLED_ERROR);
  else call.once('cancelled', () => controller.abort(CANCELLED_ERROR));
  return controller.signal;
}
