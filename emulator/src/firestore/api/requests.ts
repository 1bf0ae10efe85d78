/**
 * The wire types of the google.firestore.v1.Firestore methods. A oneof is identified by its field name, and 64-bit
 * integers are strings. Unsupported options are rejected here.
 */
import { invalidArgument } from '../../edge/status.ts';
import type { WireAggregation } from '../query/aggregations.ts';
import type { Doc } from '../values/doc.ts';
import type { WireExplain } from '../indexing/explain.ts';
import { type FieldPath, parseFieldPath, projectFields } from '../values/field-path.ts';
import type { WireQuery } from '../query/query.ts';
import type { ConsistencySelector } from '../database/reading.ts';
import { fromWire, type Microseconds, toWire, type WireTimestamp } from '../values/time.ts';
import type { TransactionOptions } from '../database/transactions.ts';
import type { WireMask, WireWrite } from '../database/writes.ts';

export type WireOptions = Readonly<{
  mode?: string;
  readOnly?: Readonly<{ readTime?: WireTimestamp | null }>;
  readWrite?: Readonly<{ retryTransaction: Uint8Array }>;
}> | null;

type ConsistencyFields = Readonly<{
  consistencySelector?: string;
  transaction?: Uint8Array;
  newTransaction?: WireOptions;
  readTime?: WireTimestamp;
}>;

export type GetDocumentRequest = ConsistencyFields & Readonly<{ name: string; mask: WireMask }>;
export type BatchGetRequest = ConsistencyFields &
  Readonly<{ database: string; documents: readonly string[]; mask: WireMask }>;
export type RunQueryRequest = ConsistencyFields &
  Readonly<{ parent: string; structuredQuery?: WireQuery; explainOptions?: WireExplain }>;
export type RunAggregationQueryRequest = ConsistencyFields &
  Readonly<{
    parent: string;
    structuredAggregationQuery?: Readonly<{
      structuredQuery?: WireQuery;
      aggregations: readonly WireAggregation[];
    }>;
    explainOptions?: WireExplain;
  }>;
export type BeginRequest = Readonly<{ database: string; options: WireOptions }>;
export type CommitRequest = Readonly<{
  database: string;
  writes: readonly WireWrite[];
  transaction: Uint8Array;
}>;
export type BatchWriteRequest = Readonly<{ database: string; writes: readonly WireWrite[] }>;
export type RollbackRequest = Readonly<{ database: string; transaction: Uint8Array }>;
export type ListCollectionIdsRequest = ConsistencyFields & Readonly<{ parent: string }> & PagingFields;
export type ListDocumentsRequest = ConsistencyFields &
  Readonly<{
    parent: string;
    collectionId: string;
    orderBy: string;
    mask: WireMask;
    showMissing: boolean;
  }> &
  PagingFields;
export type PartitionQueryRequest = ConsistencyFields &
  Readonly<{ parent: string; structuredQuery?: WireQuery; partitionCount: string }> &
  PagingFields;
export type ListenRequest = Readonly<{
  database: string;
  targetChange?: string;
  addTarget?: WireTarget;
  removeTarget?: number;
}>;
export type WireTarget = Readonly<{
  targetType?: string;
  query?: Readonly<{ parent: string; structuredQuery?: WireQuery }>;
  documents?: Readonly<{ documents: readonly string[] }>;
  /** Either `resumeToken` or `readTime`. It is set if the client resumes from a state that it already has. */
  resumeType?: string;
  targetId: number;
  once: boolean;
}>;
export type PagingFields = Readonly<{ pageSize: number; pageToken: string }>;

export function parseSelector(request: ConsistencyFields): ConsistencySelector {
  switch (request.consistencySelector) {
    case undefined:
      return { kind: 'strong' };
    case 'transaction':
      return { kind: 'transaction', id: request.transaction ?? new Uint8Array() };
    case 'newTransaction':
      return { kind: 'newTransaction', options: parseOptions(request.newTransaction ?? null) };
    case 'readTime':
      if (request.readTime === undefined) break;
      return { kind: 'readTime', time: fromWire(request.readTime, 'read_time') };
    default:
  }
  throw invalidArgument(`the consistency selector ${request.consistencySelector} is not known`);
}

/** A transaction without a mode is read-write. */
export function parseOptions(options: WireOptions): TransactionOptions {
  if (options === null || options.mode === undefined) return { mode: 'readWrite', retry: undefined };
  if (options.mode === 'readWrite') {
    const retryTransactionId = options.readWrite?.retryTransaction;
    return {
      mode: 'readWrite',
      retry:
        retryTransactionId === undefined || retryTransactionId.length === 0 ? undefined : retryTransactionId,
    };
  }
  if (options.mode !== 'readOnly') throw invalidArgument(`the transaction mode ${options.mode} is not known`);
  const readTime = options.readOnly?.readTime;
  return readTime ? { mode: 'readOnly', readTime: fromWire(readTime, 'read_time') } : { mode: 'readOnly' };
}

export const parseMask = (mask: WireMask): readonly FieldPath[] | undefined =>
  mask?.fieldPaths.map(parseFieldPath);

/** Converts a document for a response. A mask keeps only the fields that it names, and `__name__` selects no field. */
export function toWireDocument(doc: Doc, mask: readonly FieldPath[] | undefined) {
  return {
    name: doc.name.full,
    fields: mask === undefined ? doc.fields : projectFields(doc.fields, mask),
    createTime: toWire(doc.createTime),
    updateTime: toWire(doc.updateTime),
  };
}

export const toWireTime = (time: Microseconds | undefined): WireTimestamp | null =>
  time === undefined ? null : toWire(time);
