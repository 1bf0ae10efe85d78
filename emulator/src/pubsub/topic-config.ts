/**
 * Validates a topic's configuration: labels, retention, schema, and settings that are stored but have no effect
 * (ingestion, storage policy and KMS key). Options that would transform messages are rejected with an error that names
 * them.
 */
import { invalidArgument } from '../edge/status.ts';
import { parseIngestion } from './ingestion.ts';
import { assertLabels } from './labels.ts';
import { assertName } from './names.ts';
import { snakeCase } from '../edge/proto-json.ts';
import { maskedFields, rejectUnsupportedFields } from './unsupported-fields.ts';
import { updateSettingsField, parseSchemaSettings } from './schemas/topic-schema.ts';
import { parseKmsKeyName, parseStoragePolicy } from './storage-settings.ts';
import { durationMs, type Duration, type FieldMask, type Ingestion, type Topic } from './wire.ts';

const UNSUPPORTED_FIELDS = ['messageTransforms', 'tags'];
/** The only field whose subfields can be updated individually. */
const SCHEMA_FIELD = 'schemaSettings';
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
 * Returns the topic with the masked fields replaced. The mask may name subfields of `schema_settings`. Throws
 * INVALID_ARGUMENT for an invalid value or an immutable field.
 */
export function applyTopicUpdate(currentTopic: Topic, request: Topic, mask: FieldMask | null): Topic {
  let updatedTopic = currentTopic;
  for (const field of maskedFields(mask, 'UpdateTopicRequest', [SCHEMA_FIELD])) {
    const settings = updateSchemaSettings(updatedTopic, request, field);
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
    } else if (settings !== undefined) {
      updatedTopic = { ...updatedTopic, schemaSettings: settings };
    } else {
      throw invalidArgument(
        `Invalid update_mask provided in the UpdateTopicRequest: '${snakeCase(field)}' cannot be updated.`,
      );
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

/** Returns the updated schema settings, or undefined if `field` is not a schema settings field. */
function updateSchemaSettings(currentTopic: Topic, request: Topic, field: string): Topic['schemaSettings'] {
  const [topLevelField, subfield] = field.split('.');
  if (topLevelField !== SCHEMA_FIELD) return undefined;
  return subfield === undefined
    ? parseSchemaSettings(request.schemaSettings ?? null)
    : updateSettingsField(currentTopic.schemaSettings, request.schemaSettings, subfield);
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
