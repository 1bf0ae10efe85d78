/**
 * Implements Listen: one stream with any number of targets. A NO_CHANGE response without target IDs marks a consistent
 * snapshot of all targets at its read time. A commit is never partly visible, but several commits may be merged into
 * one update. A slow client gets fewer updates and skips to the latest state.
 *
 * A resumed target is reset and sent in full, because the server keeps no state for a stream that has ended.
 */
import { type handleBidiStreamingCall, Metadata } from '@grpc/grpc-js';
import { invalidArgument, StatusError } from '../../edge/status.ts';
import type { Watcher } from '../database/change-feed.ts';
import type { Database } from '../database/database.ts';
import type { IndexChecks } from '../indexing/index-check.ts';
import { parseTarget, type Target, type TargetUpdate } from './listen-targets.ts';
import { parseDatabase } from '../values/names.ts';
import { type ListenRequest, toWireDocument, type WireTarget } from './requests.ts';
import { type Microseconds, toWire } from '../values/time.ts';

type ActiveTarget = Readonly<{ target: Target; watched: Watcher }>;
type SendResponse = (response: object) => void;

/** One callback per open stream, which ends that stream with an error. */
export type OpenStreams = Set<(error: unknown) => void>;

export function listen(
  getDatabase: (name: string) => Database,
  indexChecks: IndexChecks,
  toStatus: (error: unknown, method: string) => StatusError,
  streams: OpenStreams,
): handleBidiStreamingCall<ListenRequest, object> {
  return (call) => {
    let isBackpressured = false;
    let targets: Targets | undefined;
    let hasEnded = false;
    const endStream = (): void => {
      hasEnded = true;
      streams.delete(failWithError);
      targets?.close();
    };
    const failWithError = (error: unknown): void => {
      if (hasEnded) return;
      endStream();
      // Send headers first. Without them, the client treats the error as a broken connection instead of a response.
      call.sendMetadata(new Metadata());
      call.emit('error', toStatus(error, call.getPath()));
    };
    const sendResponse: SendResponse = (response) => {
      if (!hasEnded && !call.write(response)) isBackpressured = true;
    };
    const refreshTargets = (): void => {
      try {
        if (!hasEnded && !isBackpressured) targets?.refresh();
      } catch (error) {
        failWithError(error);
      }
    };
    let requestQueue = Promise.resolve();
    /**
     * Handles requests in order, because a new target may wait for its index and later requests must not overtake it.
     */
    const enqueueRequest = (handleRequest: () => void | Promise<void>): void => {
      requestQueue = requestQueue.then(() => (hasEnded ? undefined : handleRequest())).catch(failWithError);
    };
    call.on('drain', () => {
      isBackpressured = false;
      refreshTargets();
    });
    call.on('data', (request: ListenRequest) =>
      enqueueRequest(() => {
        targets ??= createTargets(
          parseDatabase(request.database),
          getDatabase,
          indexChecks,
          sendResponse,
          refreshTargets,
        );
        return targets.handle(request);
      }),
    );
    call.on('end', () =>
      enqueueRequest(() => {
        endStream();
        call.end();
      }),
    );
    call.on('cancelled', endStream);
    call.on('close', endStream);
    call.on('error', endStream);
    streams.add(failWithError);
  };
}

type Targets = Readonly<{ handle(request: ListenRequest): Promise<void>; refresh(): void; close(): void }>;

function createTargets(
  name: string,
  getDatabase: (name: string) => Database,
  indexChecks: IndexChecks,
  sendResponse: SendResponse,
  notify: () => void,
): Targets {
  const database = getDatabase(name);
  const targets = new Map<number, ActiveTarget>();
  let serverAssignsTargetIds = false;
  let isClosed = false;

  /** Sends the pending updates of all targets. Returns true if it sent any. */
  function sendUpdates(readTime: Microseconds): boolean {
    const { view } = database.current();
    let hasUpdates = false;
    for (const [id, { target, watched }] of targets) {
      if (!watched.isTouched()) continue;
      const updates = target.refresh(view, watched.take());
      for (const update of updates) sendResponse(toResponse(update, id, readTime));
      hasUpdates ||= updates.length > 0;
    }
    return hasUpdates;
  }

  /** An empty `targetIds` means all targets: the stream has reached a consistent snapshot. */
  function sendSnapshot(type: string, targetIds: readonly number[], readTime: Microseconds): void {
    const resumeToken = Buffer.from(String(readTime));
    sendResponse({
      targetChange: { targetChangeType: type, targetIds, readTime: toWire(readTime), resumeToken },
    });
  }

  async function addListenTarget(wireTarget: WireTarget): Promise<void> {
    if (wireTarget.targetId < 0 || targets.has(wireTarget.targetId)) {
      throw invalidArgument(`target_id ${wireTarget.targetId} is not a new positive number on this stream`);
    }
    const id = wireTarget.targetId === 0 ? nextTargetId(targets) : wireTarget.targetId;
    try {
      if (serverAssignsTargetIds && wireTarget.targetId !== 0) {
        throw invalidArgument('after a target with target_id 0 all targets must have target_id 0');
      }
      serverAssignsTargetIds ||= wireTarget.targetId === 0;
      const target = parseTarget(wireTarget, name, indexChecks(name));
      if (target.query) await database.buildIndexes(target.query);
      if (!isClosed) startTarget(id, target, wireTarget);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      removeListenTarget(id, { code: error.code, message: error.message, details: [] });
    }
  }

  function startTarget(id: number, target: Target, { resumeType, once }: WireTarget): void {
    sendResponse({ targetChange: { targetChangeType: 'ADD', targetIds: [id] } });
    if (resumeType !== undefined)
      sendResponse({ targetChange: { targetChangeType: 'RESET', targetIds: [id] } });
    database.feed.settle();
    const { view, readTime } = database.current();
    for (const update of target.refresh(view, undefined)) sendResponse(toResponse(update, id, readTime));
    sendUpdates(readTime);
    sendSnapshot('CURRENT', [id], readTime);
    sendSnapshot('NO_CHANGE', [], readTime);
    if (once) removeListenTarget(id);
    else targets.set(id, { target, watched: database.feed.watch(target.interest, notify) });
  }

  function removeListenTarget(id: number, cause: object | null = null): void {
    targets.get(id)?.watched.end();
    targets.delete(id);
    sendResponse({ targetChange: { targetChangeType: 'REMOVE', targetIds: [id], cause } });
  }

  return {
    async handle({ database: requestedDatabase, targetChange, addTarget, removeTarget }) {
      if (requestedDatabase !== name)
        throw invalidArgument(`this stream listens to ${name}, not to ${requestedDatabase}`);
      if (targetChange === 'addTarget' && addTarget !== undefined) await addListenTarget(addTarget);
      else if (targetChange === 'removeTarget' && removeTarget !== undefined)
        removeListenTarget(removeTarget);
      else throw invalidArgument(`the target change ${targetChange ?? '(not set)'} is not known`);
    },
    refresh() {
      database.feed.settle();
      const { readTime } = database.current();
      if (sendUpdates(readTime)) sendSnapshot('NO_CHANGE', [], readTime);
    },
    close() {
      isClosed = true;
      for (const { watched } of targets.values()) watched.end();
      targets.clear();
    },
  };
}

function nextTargetId(targets: ReadonlyMap<number, unknown>): number {
  let id = 1;
  while (targets.has(id)) id += 1;
  return id;
}

function toResponse(update: TargetUpdate, id: number, time: Microseconds): object {
  const readTime = toWire(time);
  switch (update.kind) {
    case 'changed':
      return {
        documentChange: { document: toWireDocument(update.doc, update.select), targetIds: [id] },
      };
    case 'deleted':
      return { documentDelete: { document: update.name, readTime, removedTargetIds: [id] } };
    case 'removed':
      return { documentRemove: { document: update.name, readTime, removedTargetIds: [id] } };
  }
}
