/**
 * Vector search (https://firebase.google.com/docs/firestore/vector-search): selects the query results whose vectors are
 * nearest to a given vector. The service's index may be approximate, but this emulator computes every distance.
 */
import { invalidArgument } from '../../edge/status.ts';
import { type Doc, fieldOf } from '../values/doc.ts';
import { checkFieldName, checkValue, type Value, vectorOf, type WireValue } from '../values/values.ts';
import { type FieldPath, formatFieldPath, parseFieldPath, setField } from '../values/field-path.ts';

export type WireNearest = Readonly<{
  vectorField: Readonly<{ fieldPath: string }> | null;
  queryVector: WireValue;
  distanceMeasure: string | number;
  limit: Readonly<{ value: number }> | null;
  distanceResultField?: string;
  distanceThreshold?: Readonly<{ value: number }> | null;
}>;

export type VectorSearch = Readonly<{
  path: FieldPath;
  vector: readonly number[];
  measure: DistanceMeasure;
  limit: number;
  threshold: number | undefined;
  /** The field in which each returned document reports its distance from the query vector. */
  resultField: FieldPath | undefined;
}>;

type DistanceMeasure = keyof typeof DISTANCE_MEASURES;

/** The maximum number of results of a vector search (https://firebase.google.com/docs/firestore/vector-search). */
const MAX_NEIGHBOURS = 1_000;

const DISTANCE_MEASURES = {
  EUCLIDEAN: (a: readonly number[], b: readonly number[]) =>
    Math.hypot(...a.map((each, i) => each - (b[i] ?? 0))),
  /** 1 minus the cosine of the angle, from 0 to 2. NaN for a zero vector. */
  COSINE: (a: readonly number[], b: readonly number[]) =>
    1 - dotProduct(a, b) / (Math.hypot(...a) * Math.hypot(...b)),
  DOT_PRODUCT: dotProduct,
} as const;

/** Throws INVALID_ARGUMENT for options that the service rejects. */
export function parseNearest(wireNearest: WireNearest): VectorSearch {
  if (wireNearest.vectorField === null) throw invalidArgument('find_nearest must name its vector_field');
  const vector = vectorOf(checkValue(wireNearest.queryVector, 'find_nearest.query_vector'));
  if (vector === undefined) throw invalidArgument('find_nearest.query_vector must be a vector');
  const limit = wireNearest.limit?.value ?? 0;
  if (limit < 1 || limit > MAX_NEIGHBOURS) {
    throw invalidArgument(`find_nearest.limit is ${limit}; it must be from 1 to ${MAX_NEIGHBOURS}`);
  }
  return {
    path: parseFieldPath(wireNearest.vectorField.fieldPath),
    vector: vector.map(numberOf),
    measure: parseMeasure(wireNearest.distanceMeasure),
    limit,
    threshold: wireNearest.distanceThreshold?.value,
    resultField: parseResultField(wireNearest.distanceResultField ?? ''),
  };
}

/** Returns the documents nearest first, with their distances if requested. Ties keep their input order. */
export function findNearest(docs: readonly Doc[], vectorSearch: VectorSearch): readonly Doc[] {
  const { path, vector, limit, threshold, resultField } = vectorSearch;
  const measureDistance = DISTANCE_MEASURES[vectorSearch.measure];
  // A larger dot product means more similar vectors, so its order is reversed.
  const sign = vectorSearch.measure === 'DOT_PRODUCT' ? -1 : 1;
  const candidates: Readonly<{ doc: Doc; at: number }>[] = [];
  for (const doc of docs) {
    const value = fieldOf(doc, path);
    const docVector = value === undefined ? undefined : vectorOf(value);
    if (docVector === undefined || docVector.length !== vector.length) continue;
    const distance = measureDistance(docVector.map(numberOf), vector);
    if (Number.isNaN(distance)) continue;
    if (threshold !== undefined && distance * sign > threshold * sign) continue;
    candidates.push({ doc, at: distance });
  }
  candidates.sort((a, b) => (a.at - b.at) * sign);
  return candidates.slice(0, limit).map(({ doc, at }) => {
    if (resultField === undefined) return doc;
    const value: Value = { valueType: 'doubleValue', doubleValue: at };
    return { ...doc, fields: setField(doc.fields, resultField, value) };
  });
}

function parseMeasure(measure: string | number): DistanceMeasure {
  if (Object.hasOwn(DISTANCE_MEASURES, measure)) return measure as DistanceMeasure;
  const acceptedMeasures = Object.keys(DISTANCE_MEASURES).join(', ');
  throw invalidArgument(`find_nearest.distance_measure is ${measure}. Expected: ${acceptedMeasures}.`);
}

function parseResultField(text: string): FieldPath | undefined {
  if (text === '') return undefined;
  const path = parseFieldPath(text);
  for (const name of path)
    checkFieldName(name, `find_nearest.distance_result_field ${formatFieldPath(path)}`);
  return path;
}

function dotProduct(a: readonly number[], b: readonly number[]): number {
  let sum = 0;
  for (const [i, each] of a.entries()) sum += each * (b[i] ?? 0);
  return sum;
}

function numberOf(value: Value): number {
  if (value.valueType === 'doubleValue') return value.doubleValue;
  return value.valueType === 'integerValue' ? Number(value.integerValue) : Number.NaN;
}
