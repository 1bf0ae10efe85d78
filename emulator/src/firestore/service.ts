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
import { StatusError, toStatus, unimplemented } from '../edge/status.ts';
import { unary } from '../edge/unary.ts';
import type { Admission } from '../steps.ts';
import type { Abandoned, SeenCall } from './abandoned.ts';
import { batchWrite, beginTransaction, commit, rollback } from './commits.ts';
import type { Database } from './database.ts';
import { createDocument, deleteDocument, updateDocument } from './document-writes.ts';
import type { IndexChecks } from './index-check.ts';
import { listen, type OpenStreams } from './listen.ts';
import { listCollectionIds, listDocuments } from './lists.ts';
import { partitionQuery } from './partitions.ts';
import { runAggregationQuery, runQueryMethod } from './queries.ts';
import { batchGetDocuments, getDocument } from './reads.ts';

type Edge = Readonly<{ follow: Abandoned; log: (line: string) => void }>;

type Method<Request, Answer> = (request: Request, signal: AbortSignal) => Promise<Answer> | Answer;

/**
 * A shared instance, because every call aborts its signal when it ends, and creating an error each time would capture a
 * stack trace.
 */
const CANCELLED = new StatusError(status.CANCELLED, 'the call was cancelled');

export function firestoreService(
  databases: (name: string) => Database,
  checks: IndexChecks,
  follow: Abandoned,
  log: (line: string) => void,
  streams: OpenStreams,
  calls: Admission,
): UntypedServiceImplementation {
  const edge: Edge = { follow, log };
  const bind =
    <Request, Answer>(
      method: (databases: (name: string) => Database, request: Request, signal: AbortSignal) => Answer,
    ) =>
    async (request: Request, signal: AbortSignal): Promise<Awaited<Answer>> => {
      await calls.enter();
      return await method(databases, request, signal);
    };
  return {
    getDocument: followed(bind(getDocument), edge),
    createDocument: followed(bind(createDocument), edge),
    updateDocument: followed(bind(updateDocument), edge),
    deleteDocument: followed(bind(deleteDocument), edge),
    batchGetDocuments: streaming(bind(batchGetDocuments), edge),
    runQuery: streaming(bind(runQueryMethod(checks)), edge),
    runAggregationQuery: streaming(bind(runAggregationQuery(checks)), edge),
    listDocuments: followed(bind(listDocuments(checks)), edge),
    partitionQuery: followed(bind(partitionQuery), edge),
    listCollectionIds: followed(bind(listCollectionIds), edge),
    listen: listen(databases, checks, (error, method) => toStatus(error, method, log), streams),
    beginTransaction: followed(bind(beginTransaction), edge),
    rollback: followed(bind(rollback), edge),
    commit: followed(bind(commit), edge),
    batchWrite: followed(bind(batchWrite), edge),
    // Wrapped in `streaming` so that the client gets the error immediately instead of retrying.
    executePipeline: streaming(refuse('ExecutePipeline'), edge),
  };
}

const refuse = (name: string) => (): never => {
  throw unimplemented(`${name} is not implemented`);
};

/** Wraps a unary method so that its transaction ends when the client disconnects. */
function followed<Request extends object, Answer>(
  method: Method<Request, Answer>,
  { follow, log }: Edge,
): handleUnaryCall<Request, Answer> {
  return unary(log, (request, call) =>
    follow.during(seen(call), async () => method(request, cancellationOf(call))),
  );
}

function streaming<Request, Answer>(
  method: Method<Request, readonly Answer[]>,
  { follow, log }: Edge,
): handleServerStreamingCall<Request, Answer> {
  return (call) => {
    const answer = async (): Promise<void> => {
      try {
        const signal = cancellationOf(call);
        const answers = await follow.during(seen(call), async () => method(call.request, signal));
        for (const message of answers) call.write(message);
        call.end();
      } catch (error) {
        // Send headers first. Without them, the client treats the error as a broken connection, and google-gax retries
        // twice, for several seconds, before it reports the error.
        call.sendMetadata(new Metadata());
        call.emit('error', toStatus(error, call.getPath(), log));
      }
    };
    void answer();
  };
}

const seen = (call: AnyCall): SeenCall => ({
  peer: call.getPeer(),
  method: call.getPath(),
  request: call.request,
});

type AnyCall = Readonly<{ request: unknown; getPeer(): string; getPath(): string }>;

function cancellationOf<Request, Answer>(
  call: ServerUnaryCall<Request, Answer> | ServerWritableStream<Request, Answer>,
): AbortSignal {
  const controller = new AbortController();
  if (call.cancelled) controller.abort(CANCELLED);
  else call.once('cancelled', () => controller.abort(CANCELLED));
  return controller.signal;
}
