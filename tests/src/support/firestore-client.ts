/**
 * Hooks into the Firestore client's unary and streaming requests to count billed operations, record queries and lose
 * replies.
 */
import { type Duplex, Transform } from 'node:stream';
import type { Firestore } from '@google-cloud/firestore';

type Call = (method: string, ...rest: unknown[]) => Promise<unknown>;
type Client = Record<'request' | 'requestStream', Call>;

/**
 * Counts the documents that are read and written. A query counts as one read, which is exact for queries with a limit
 * of one.
 */
export function countOperations(firestore: Firestore): () => { reads: number; writes: number } {
  const client = firestore as unknown as Client;
  const { request, requestStream } = client;
  let [reads, writes] = [0, 0];
  client.request = (method, ...rest) => {
    if (method === 'commit') writes += (rest[0] as { writes: unknown[] }).writes.length;
    return request.call(firestore, method, ...rest);
  };
  client.requestStream = (method, ...rest) => {
    const body = rest[1] as { documents?: unknown[] };
    reads += method === 'batchGetDocuments' ? (body.documents?.length ?? 0) : 1;
    return requestStream.call(firestore, method, ...rest);
  };
  return () => {
    Object.assign(client, { request, requestStream });
    return { reads, writes };
  };
}

/** Leaves the next `count` commits without a reply. The result gains one function for each, which rejects it. */
export function stallCommits(firestore: Firestore, count: number): readonly ((error: Error) => void)[] {
  const client = firestore as unknown as Client;
  const { request } = client;
  const stalled: ((error: Error) => void)[] = [];
  client.request = (method, ...rest) =>
    method === 'commit' && stalled.length < count
      ? new Promise((_, reject) => void stalled.push(reject))
      : request.call(firestore, method, ...rest);
  return stalled;
}

/** Records every read and query from now on. Each promise settles when the client stops retrying the request. */
export function followReads(firestore: Firestore): readonly Promise<unknown>[] {
  const client = firestore as unknown as Client;
  const { requestStream } = client;
  const sent: Promise<unknown>[] = [];
  client.requestStream = (...call) => {
    const answer = requestStream.call(firestore, ...call);
    sent.push(answer);
    return answer;
  };
  return sent;
}

/** Records the sorted fields that each query selects. `undefined` means whole documents. */
export function watchSelected(firestore: Firestore): () => readonly (readonly string[] | undefined)[] {
  const client = firestore as unknown as Client;
  const { requestStream } = client;
  const asked: (readonly string[] | undefined)[] = [];
  type Query = Readonly<{ select?: Readonly<{ fields: readonly Readonly<{ fieldPath: string }>[] }> }>;
  client.requestStream = (method, ...rest) => {
    const { structuredQuery } = rest[1] as { structuredQuery?: Query };
    if (method === 'runQuery')
      asked.push(structuredQuery?.select?.fields.map(({ fieldPath }) => fieldPath).toSorted());
    return requestStream.call(firestore, method, ...rest);
  };
  return () => {
    Object.assign(client, { requestStream });
    return asked;
  };
}

/** Applies the n-th request of this method from now, and then fails it with UNAVAILABLE. */
export function loseReply(firestore: Firestore, lost: string, nth: number): () => void {
  const client = firestore as unknown as Client;
  const { request } = client;
  let seen = 0;
  client.request = async (method, ...rest) => {
    const answer = await request.call(firestore, method, ...rest);
    if (method !== lost || (seen += 1) !== nth) return answer;
    throw Object.assign(new Error('made for a test'), { code: 14 });
  };
  return () => void Object.assign(client, { request });
}

/**
 * Ends every query stream with UNAVAILABLE after its first document, so that the client resumes from that document.
 * Resumed queries are not broken, and neither are queries in transactions, which the client never resumes. Returns a
 * function that counts the breaks.
 */
export function breakQueryStreams(firestore: Firestore): () => number {
  const client = firestore as unknown as Client;
  const { requestStream } = client;
  let breaks = 0;
  client.requestStream = async (method, ...rest) => {
    const source = (await requestStream.call(firestore, method, ...rest)) as Duplex;
    const { readTime, transaction, newTransaction } = rest[1] as Record<string, unknown>;
    if (method !== 'runQuery' || (readTime ?? transaction ?? newTransaction) !== undefined) return source;
    const broken = new Transform({
      objectMode: true,
      transform(response: Readonly<{ document?: unknown }>, _encoding, next) {
        if (!response.document) return next(null, response);
        this.push({ ...response, done: false });
        breaks += 1;
        source.unpipe(broken).resume();
        setImmediate(next, Object.assign(new Error('the stream broke'), { code: 14 }));
      },
    });
    return source.on('error', (error) => broken.destroy(error)).pipe(broken);
  };
  return () => breaks;
}
