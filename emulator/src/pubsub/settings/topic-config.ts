/**
 * Validates a topic's configuration: labels, retention, schema, and settings that are stored but have no effect
 * (ingestion, storage policy and KMS key). Options that would transform messages are rejected with an error that names
 * them.
 */
import { invalidArgument } from '../../edge/status.ts';
import { parseIngestion } from './ingestion.ts';
import { assertLabels } from './labels.ts';
import { assertName } from '../names.ts';
import { rejectUnsupportedFields } from './unsupported-fields.ts';
import { notUpdatableError, resolveMask } from './update-mask.ts';
import { parseSchemaSettings } from '../schemas/topic-schema.ts';
import { parseKmsKeyName, parseStoragePolicy } from './storage-settings.ts';
import { durationMs, type Duration, type FieldMask, type Ingestion, type Topic } from '../wire.ts';

const UNSUPPORTED_FIELDS = ['messageTransforms', 'tags'];
/** 10 minutes to 31 days: google/pubsub/v1/pubsub.proto. */
const RETENTION_SECONDS = { min: 600, max: 2_678_400 };

/** Throws INVALID_ARGUMENT for an invalid name and UNIMPLEMENTED for an unsupported option. */
export function newTopic(request: Topic): Topic {
  assertName('topics', request.name);
  rejectUnsupportedFields('topic', request, UNSUPPORTED_FIELDS);
  const { name, labels, messageRetentionDuration } = request;
  assertLabels(labels);
  assertRetention(messageRetentionDuration);
  return {
    name,
    labels,
    messageRetentionDuration,
    schemaSettings: parseSchemaSettings(request.schemaSettings ?? null),
    messageStoragePolicy: parseStoragePolicy(request.messageStoragePolicy ?? null),
    kmsKeyName: parseKmsKeyName(request.kmsKeyName ?? ''),
    ...ingestionFields(request.ingestionDataSourceSettings ?? null),
  };
}

/**
 * Returns the topic with the masked fields replaced. Throws INVALID_ARGUMENT for an invalid value or an
 * immutable field.
 */
export function applyTopicUpdate(currentTopic: Topic, requested: Topic, mask: FieldMask | null): Topic {
  const { fields, request } = resolveMask('Topic', mask, currentTopic, requested);
  let updatedTopic = currentTopic;
  for (const field of fields) {
    if (field === 'labels') {
      assertLabels(request.labels);
      updatedTopic = { ...updatedTopic, labels: request.labels };
    } else if (field === 'messageRetentionDuration') {
      assertRetention(request.messageRetentionDuration);
      updatedTopic = { ...updatedTopic, messageRetentionDuration: request.messageRetentionDuration };
    } else if (field === 'messageStoragePolicy') {
      updatedTopic = {
        ...updatedTopic,
        messageStoragePolicy: parseStoragePolicy(request.messageStoragePolicy ?? null),
      };
    } else if (field === 'ingestionDataSourceSettings') {
      updatedTopic = { ...updatedTopic, ...ingestionFields(request.ingestionDataSourceSettings ?? null) };
    } else if (field === 'schemaSettings') {
      updatedTopic = { ...updatedTopic, schemaSettings: parseSchemaSettings(request.schemaSettings ?? null) };
    } else {
      throw notUpdatableError('Topic', field);
    }
  }
  return updatedTopic;
}

/** Returns the validated ingestion settings and the topic state that results from them. */
function ingestionFields(
  requestedSettings: Ingestion | null,
): Pick<Topic, 'ingestionDataSourceSettings' | 'state'> {
  const ingestionDataSourceSettings = parseIngestion(requestedSettings);
  const state = ingestionDataSourceSettings === null ? 'ACTIVE' : 'INGESTION_RESOURCE_ERROR';
  return { ingestionDataSourceSettings, state };
}

function assertRetention(value: Duration | null): void {
  if (value === null) return;
  const seconds = durationMs(value) / 1000;
  const { min, max } = RETENTION_SECONDS;
  if (!(seconds >= min && seconds <= max)) {
    throw invalidArgument(
      `Invalid message_retention_duration (seconds): ${seconds}. It must be between ${min} and ${max}.`,
    );
  }
}
