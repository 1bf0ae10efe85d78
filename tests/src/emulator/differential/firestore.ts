/**
 * Runs the steps of a Firestore program. Transactions do not overlap, because Google's emulator resolves contention
 * with real-time timeouts. The conformance cases cover contention.
 */
import type { GrpcClient } from '../../../../emulator/src/edge/grpc-call.ts';
import { fromJson, toJson } from '../../../../emulator/src/edge/proto-json.ts';
import { firestoreDefinition, type Rpc } from '../../../../emulator/src/edge/protos.ts';
import type { Session } from './compare.ts';
import type { FirestoreStep } from './firestore-programs.ts';

type Document = Readonly<{ name: string }>;

/** The response fields that the steps read. */
type Answer = Readonly<{
  transaction?: string;
  document?: Document;
  result?: object;
  targetChange?: { targetChangeType?: string; targetIds?: number[]; cause?: object };
  documentChange?: { document: Document; targetIds?: number[] };
  documentDelete?: { document: string };
  documentRemove?: { document: string };
}>;

const EVERYTHING = { from: [{ allDescendants: true }] };

export function firestoreSession(client: GrpcClient, project: string): Session<FirestoreStep> {
  const database = `projects/${project}/databases/(default)`;
  const root = `${database}/documents`;
  const rpcOf = (method: string) => firestoreDefinition()[method] as Rpc;
  const toRequest = (method: string, json: object): object =>
    fromJson(rpcOf(method).request, JSON.parse(JSON.stringify(json).replaceAll('~', root)));
  /** Converts a response to JSON and removes its timestamps, which differ between servers. */
  const toAnswer = (method: string, message: unknown): Answer =>
    JSON.parse(
      JSON.stringify(toJson(rpcOf(method).response, message as object)).replaceAll(root, '~'),
      (key, value: unknown) => (key.endsWith('Time') ? undefined : value),
    );
  const call = async (method: string, json: object): Promise<readonly Answer[]> =>
    [await client.call(method, toRequest(method, json))].flat().map((each) => toAnswer(method, each));

  const query = async (structuredQuery: object): Promise<readonly Document[]> =>
    (await call('RunQuery', { parent: '~', structuredQuery })).flatMap(({ document }) => document ?? []);
  const set = (update: object) => call('Commit', { database, writes: [{ update }] });
  /** Commits and then reads all documents, so that a difference appears in the step that causes it. */
  const commit = async (request: object) => ({
    results: await call('Commit', { database, ...request }),
    documents: await query(EVERYTHING),
  });

  /**
   * Listens to a query, writes a document, and returns the documents that the listener then has. To know when the
   * write's changes have all arrived, it adds a second Listen target and waits until that target is CURRENT.
   */
  async function listen(structuredQuery: object, written: object): Promise<readonly Document[]> {
    const stream = client.stream('Listen', { 'google-cloud-resource-prefix': database });
    const add = (addTarget: object) => stream.write(toRequest('Listen', { database, addTarget }));
    const shown = new Map<string, Document>();
    let hasWritten = false;
    try {
      add({ targetId: 1, query: { parent: '~', structuredQuery } });
      for await (const message of stream) {
        const { targetChange, documentChange, documentDelete, documentRemove } = toAnswer('Listen', message);
        const { targetChangeType: type, targetIds = [], cause } = targetChange ?? {};
        if (cause) throw Object.assign(new Error('the target was removed'), cause);
        if (type === 'RESET' && targetIds.includes(1)) shown.clear();
        shown.delete((documentDelete ?? documentRemove)?.document ?? documentChange?.document.name ?? '');
        if (documentChange?.targetIds?.includes(1))
          shown.set(documentChange.document.name, documentChange.document);
        if (type === 'CURRENT' && targetIds.includes(2)) break;
        if (type !== 'CURRENT' || hasWritten) continue;
        hasWritten = true;
        await set(written);
        add({ targetId: 2, documents: { documents: ['~/end/end'] } });
      }
    } finally {
      stream.on('error', () => {}).cancel();
    }
    return [...shown.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  return async (step) => {
    switch (step.do) {
      case 'set':
        return set(step.document);
      case 'commit':
        return commit({ writes: step.writes });
      case 'query':
        return query(step.query);
      case 'aggregate': {
        const structuredAggregationQuery = { structuredQuery: step.query, aggregations: [step.aggregation] };
        return (await call('RunAggregationQuery', { parent: '~', structuredAggregationQuery })).flatMap(
          ({ result }) => result ?? [],
        );
      }
      case 'list': {
        const { showMissing, mask } = step;
        return call('ListDocuments', { parent: '~', collectionId: 'c', showMissing, mask });
      }
      case 'listen':
        return listen(step.query, step.document);
      case 'transaction':
      case 'rollback':
      case 'readOnly': {
        const options = step.do === 'readOnly' ? { readOnly: {} } : { readWrite: {} };
        const [{ transaction } = {}] = await call('BeginTransaction', { database, options });
        const read = () => call('BatchGetDocuments', { database, documents: [step.name], transaction });
        const rollback = () => call('Rollback', { database, transaction });
        const first = await read();
        if (step.do === 'rollback') await rollback();
        if (step.do === 'readOnly')
          return { first, ...(await commit({ writes: step.writes })), again: await read() };
        try {
          return { first, ...(await commit({ writes: step.writes, transaction })) };
        } catch (error) {
          // Google's clients also roll back after a failed commit.
          await rollback().catch(() => {});
          throw error;
        }
      }
    }
  };
}
