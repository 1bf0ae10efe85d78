/**
 * Builds the event that Eventarc sends for a created document: a CloudEvent in binary mode
 * (https://cloud.google.com/eventarc/docs/event-format) with a protobuf `DocumentEventData` body
 * (https://github.com/googleapis/google-cloudevents/blob/main/proto/google/events/cloud/firestore/v1/data.proto).
 *
 * The event's `Document` has the same wire format as google.firestore.v1.Document, so that message's serializer is
 * reused. The functions are pure, and the caller supplies the event ID.
 */
import type { ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { formatEpochMicros } from '../json/saved-json.ts';
import type { Doc } from './values/doc.ts';
import { pathOf } from './values/names.ts';
import { toWireDocument } from './api/requests.ts';

const CREATED_EVENT_TYPE = 'google.cloud.firestore.document.v1.created';

const EVENT_DATA_SCHEMA_URL =
  'https://github.com/googleapis/google-cloudevents/blob/main/proto/google/events/cloud/firestore/v1/data.proto';
/** Eventarc reports the database's location. Local databases have none, so a fixed value is used. */
const DATABASE_LOCATION = 'us-central1';

/** The protobuf tag of `value`, which is field 1 of DocumentEventData and is length-delimited. */
const VALUE_TAG = 1 * 8 + 2;

export type HttpEvent = Readonly<{ headers: Readonly<Record<string, string>>; body: Buffer }>;

export function createdEvent(definition: ServiceDefinition, doc: Doc, id: string): HttpEvent {
  const [, project = '', , database = ''] = doc.name.full.split('/');
  const document = pathOf(doc.name);
  const attributes = {
    specversion: '1.0',
    id,
    type: CREATED_EVENT_TYPE,
    source: `//firestore.googleapis.com/projects/${project}/databases/${database}`,
    subject: `documents/${document}`,
    time: formatEpochMicros(doc.createTime),
    dataschema: EVENT_DATA_SCHEMA_URL,
    project,
    location: DATABASE_LOCATION,
    database,
    namespace: '(default)',
    document,
  };
  return {
    headers: {
      ...Object.fromEntries(
        Object.entries(attributes).map(([name, value]) => [`ce-${name}`, encodeHeaderValue(value)]),
      ),
      'content-type': 'application/protobuf',
    },
    body: encodeEventData(definition, doc),
  };
}

function encodeEventData(definition: ServiceDefinition, doc: Doc): Buffer {
  const serialize = definition['GetDocument']?.responseSerialize;
  if (serialize === undefined) throw new Error('the service has no method GetDocument');
  const document = serialize(toWireDocument(doc, undefined));
  return Buffer.from(protobuf.Writer.create().uint32(VALUE_TAG).bytes(document).finish());
}

/**
 * Percent-encodes a header value as the CloudEvents HTTP binding requires
 * (https://github.com/cloudevents/spec/blob/v1.0.2/cloudevents/bindings/http-protocol-binding.md#3132-http-header-values).
 */
const encodeHeaderValue = (text: string): string =>
  text.replaceAll(/[^\x21\x23\x24\x26-\x7e]/gu, (character) =>
    [...Buffer.from(character)]
      .map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`)
      .join(''),
  );
