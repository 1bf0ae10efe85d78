/**
 * One target of a Listen stream: a set of named documents or a query. A target tracks the documents sent to its client
 * and computes the updates that bring the client to the committed state.
 *
 * A query with a limit runs again if a change falls at or before its last document. For a query without a limit, each
 * changed document is checked individually.
 */
import { invalidArgument } from '../../edge/status.ts';
import type { WatchTarget, ChangedDocument } from '../database/change-feed.ts';
import type { Doc } from '../values/doc.ts';
import type { View } from '../storage/documents.ts';
import type { FieldPath } from '../values/field-path.ts';
import type { IndexCheck } from '../indexing/index-check.ts';
import { type DocumentName, parseDocument } from '../values/names.ts';
import { parseQuery, type Query, rejectVectorSearch } from '../query/query.ts';
import { changeAltersResult, type QueryRange, rangeOf, runQuery } from '../query/query-run.ts';
import type { WireTarget } from './requests.ts';

export type TargetUpdate = Readonly<
  | { kind: 'changed'; doc: Doc; select: readonly FieldPath[] | undefined }
  /** The document was deleted or never existed. */
  | { kind: 'deleted'; name: string }
  /** The document exists but no longer matches the target. */
  | { kind: 'removed'; name: string }
>;

export type Target = Readonly<{
  interest: WatchTarget;
  query?: Query;
  /**
   * Returns the updates to send to the client. If `changedDocuments` is undefined, as on the first call, any document may have
   * changed.
   */
  refresh(
    view: View,
    changedDocuments: ReadonlyMap<string, ChangedDocument> | undefined,
  ): readonly TargetUpdate[];
}>;

/** Throws INVALID_ARGUMENT, or UNIMPLEMENTED for a query that this server does not run. */
export function parseTarget(
  wireTarget: WireTarget,
  database: string,
  checkIndexes: IndexCheck = () => () => [],
): Target {
  if (wireTarget.targetType === 'documents' && wireTarget.documents !== undefined) {
    const names = [...new Set(wireTarget.documents.documents)];
    if (names.length === 0) throw invalidArgument('a target of documents must name one');
    return documentsTarget(names.map((name) => parseDocument(name, database)));
  }
  if (wireTarget.targetType === 'query' && wireTarget.query !== undefined) {
    const { structuredQuery, parent } = wireTarget.query;
    if (!structuredQuery) throw invalidArgument('a target with a query needs a structured_query');
    const query = parseQuery(structuredQuery, parent, database);
    rejectVectorSearch(query, 'Listen');
    checkIndexes(query, structuredQuery.where);
    return queryTarget(query);
  }
  throw invalidArgument(`the target type ${wireTarget.targetType ?? '(not set)'} is not known`);
}

function documentsTarget(names: readonly DocumentName[]): Target {
  const sentDocs = new Map<string, Doc | undefined>();
  return {
    interest: { documents: new Set(names.map(({ full }) => full)) },
    refresh(view, changedDocuments) {
      const updates: TargetUpdate[] = [];
      for (const name of names) {
        if (changedDocuments?.has(name.full) === false) continue;
        const doc = view.get(name);
        if (sentDocs.has(name.full) && sentDocs.get(name.full) === doc) continue;
        sentDocs.set(name.full, doc);
        updates.push(
          doc === undefined
            ? { kind: 'deleted', name: name.full }
            : { kind: 'changed', doc, select: undefined },
        );
      }
      return updates;
    },
  };
}

function queryTarget(query: Query): Target {
  const { select } = query;
  const fullRange = rangeOf(query);
  const hasLimitOrOffset = query.offset > 0 || query.limit !== Number.POSITIVE_INFINITY;
  const sentDocs = new Map<string, Doc>();
  /** The range covered by the last run of the query. */
  let range: QueryRange | undefined;

  /** Adds the update for one document, if the client's copy is out of date. */
  function updateDocument(
    name: DocumentName,
    doc: Doc | undefined,
    isInResult: boolean,
    updates: TargetUpdate[],
  ): void {
    const sentDoc = sentDocs.get(name.full);
    if (isInResult && doc !== undefined) {
      if (sentDoc === doc) return;
      sentDocs.set(name.full, doc);
      updates.push({ kind: 'changed', doc, select });
    } else if (sentDocs.delete(name.full)) {
      updates.push({ kind: doc === undefined ? 'deleted' : 'removed', name: name.full });
    }
  }

  function rerunQuery(view: View): readonly TargetUpdate[] {
    const queryResult = runQuery(view, query);
    range = queryResult.range;
    const names = new Set(queryResult.docs.map(({ name }) => name.full));
    const updates: TargetUpdate[] = [];
    for (const { name } of sentDocs.values()) {
      if (!names.has(name.full)) updateDocument(name, view.get(name), false, updates);
    }
    for (const doc of queryResult.docs) updateDocument(doc.name, doc, true, updates);
    return updates;
  }

  return {
    interest: { scope: query.scope },
    query,
    refresh(view, changedDocuments) {
      if (changedDocuments === undefined || range === undefined) return rerunQuery(view);
      if (hasLimitOrOffset) {
        const lastRange = range;
        const isAltered = [...changedDocuments.values()].some(({ name, before }) =>
          changeAltersResult({ name, before, after: view.get(name) }, lastRange),
        );
        return isAltered ? rerunQuery(view) : [];
      }
      const updates: TargetUpdate[] = [];
      for (const { name } of changedDocuments.values()) {
        const doc = view.get(name);
        updateDocument(name, doc, doc !== undefined && fullRange.covers(doc), updates);
      }
      return updates;
    },
  };
}
