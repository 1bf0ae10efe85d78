/**
 * A raw Listen stream for tests. It can send requests that the client library would not send, and it records every
 * response.
 */
import { Client, credentials, type ServiceError } from '@grpc/grpc-js';
import { firestoreDefinition } from '../edge/protos.ts';
import type { Answer } from './testing.ts';

export type RawListen = Readonly<{
  send(request: object): void;
  /** Waits for the stream's next complete snapshot and returns the responses since the previous call. */
  snapshot(): Promise<readonly Answer[]>;
  /** Waits for a response whose `summarizeResponse` summary equals `text`. */
  until(text: string): Promise<void>;
  /** All responses so far. */
  answers: readonly Answer[];
  /** Resolves with the stream's error, or with undefined if it ends normally. */
  ended: Promise<ServiceError | undefined>;
  pause(): void;
  resume(): void;
  end(): void;
  close(): void;
}>;

export function rawListen(address: string, database: string): RawListen {
  const method = firestoreDefinition()['Listen'];
  if (method === undefined) throw new Error('no method Listen');
  const client = new Client(address, credentials.createInsecure());
  const call = client.makeBidiStreamRequest<object, Answer>(
    method.path,
    method.requestSerialize,
    method.responseDeserialize as (bytes: Buffer) => Answer,
  );
  const responses: Answer[] = [];
  let consumedCount = 0;
  let notifyWaiter = (): void => undefined;
  call.on('data', (response: Answer) => {
    responses.push(response);
    notifyWaiter();
  });
  const nextResponse = (): Promise<void> =>
    new Promise((resolve) => {
      notifyWaiter = resolve;
    });
  const streamEnded = new Promise<ServiceError | undefined>((resolve) => {
    call.on('error', (error: ServiceError) => resolve(error));
    call.on('end', () => resolve(undefined));
  });
  return {
    send: (request) => void call.write({ database, ...request }),
    answers: responses,
    async snapshot() {
      for (;;) {
        const snapshotEndIndex = responses.findIndex(
          (response, i) => i >= consumedCount && isSnapshot(response),
        );
        if (snapshotEndIndex !== -1) {
          const snapshotResponses = responses.slice(consumedCount, snapshotEndIndex + 1);
          consumedCount = snapshotEndIndex + 1;
          return snapshotResponses;
        }
        await nextResponse();
      }
    },
    async until(text) {
      while (!responses.some((response) => summarizeResponse(response) === text)) await nextResponse();
    },
    ended: streamEnded,
    pause: () => void call.pause(),
    resume: () => void call.resume(),
    end: () => call.end(),
    close() {
      call.cancel();
      client.close();
    },
  };
}

function isSnapshot(response: Answer): boolean {
  const change = response['targetChange'] as Answer | undefined;
  return change?.['targetChangeType'] === 'NO_CHANGE' && (change['targetIds'] as unknown[]).length === 0;
}

/** Summarizes a response, for example `CURRENT 1`, `change 1 rows/a`, `delete 1 rows/a` or `remove 1 rows/a`. */
export function summarizeResponse(response: Answer): string {
  const getResponseField = (key: string): Answer | undefined => response[key] as Answer | undefined;
  const toDocumentPath = (name: unknown): string => String(name).split('/documents/')[1] ?? '';
  const targetChange = getResponseField('targetChange');
  if (targetChange) {
    return [targetChange['targetChangeType'], ...(targetChange['targetIds'] as number[])].join(' ');
  }
  const change = getResponseField('documentChange');
  if (change) {
    return `change ${String(change['targetIds'])} ${toDocumentPath((change['document'] as Answer)['name'])}`;
  }
  const removal = getResponseField('documentDelete') ?? getResponseField('documentRemove');
  const kind = getResponseField('documentDelete') ? 'delete' : 'remove';
  return `${kind} ${String(removal?.['removedTargetIds'])} ${toDocumentPath(removal?.['document'])}`;
}
