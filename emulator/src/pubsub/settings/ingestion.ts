/**
 * Validates and stores a topic's ingestion settings as the service does, but never ingests. The emulator has no cloud
 * source to read, so it reports what the service reports without read access: the topic's state is
 * INGESTION_RESOURCE_ERROR and the source's state is permission denied. A program therefore cannot mistake the topic
 * for a working one.
 */
import { invalidArgument } from '../../edge/status.ts';
import { snakeCase } from '../../edge/proto-json.ts';
import type { Ingestion, IngestionSource } from '../wire.ts';

type SourceSpec = Readonly<{
  title: string;
  /** The required string fields. */
  required: readonly string[];
  /** The source state that means permission denied. */
  denied: string;
}>;

const SERVICE_ACCOUNT_FIELD = 'gcpServiceAccount';

const SOURCE_SPECS: Readonly<Record<IngestionSource, SourceSpec>> = {
  awsKinesis: {
    title: 'AwsKinesis',
    required: ['streamArn', 'consumerArn', 'awsRoleArn', SERVICE_ACCOUNT_FIELD],
    denied: 'KINESIS_PERMISSION_DENIED',
  },
  cloudStorage: { title: 'CloudStorage', required: ['bucket'], denied: 'CLOUD_STORAGE_PERMISSION_DENIED' },
  azureEventHubs: {
    title: 'AzureEventHubs',
    required: [
      'resourceGroup',
      'namespace',
      'eventHub',
      'clientId',
      'tenantId',
      'subscriptionId',
      SERVICE_ACCOUNT_FIELD,
    ],
    denied: 'EVENT_HUBS_PERMISSION_DENIED',
  },
  awsMsk: {
    title: 'AwsMsk',
    required: ['clusterArn', 'topic', 'awsRoleArn', SERVICE_ACCOUNT_FIELD],
    denied: 'MSK_PERMISSION_DENIED',
  },
  confluentCloud: {
    title: 'ConfluentCloud',
    required: ['bootstrapServer', 'clusterId', 'topic', 'identityPoolId', SERVICE_ACCOUNT_FIELD],
    denied: 'CONFLUENT_CLOUD_PERMISSION_DENIED',
  },
};
const SOURCE_NAMES = Object.keys(SOURCE_SPECS) as readonly IngestionSource[];
const STORAGE_FORMATS = ['textFormat', 'avroFormat', 'pubsubAvroFormat'] as const;

/**
 * Validates the settings. Throws INVALID_ARGUMENT, with the wording of Google's emulator, if the source is missing or
 * incomplete.
 */
export function parseIngestion(settings: Ingestion | null): Ingestion | null {
  if (settings === null) return null;
  const source = SOURCE_NAMES.find((name) => settings[name]);
  const fields = source && settings[source];
  if (!source || !fields) throw invalidArgument('No ingestion source provided');
  const { title, required, denied } = SOURCE_SPECS[source];
  const missingFields = required.filter((field) => !fields[field]);
  if (missingFields.length > 0) {
    throw invalidArgument(
      `Missing required fields for ${title} ingestion settings: ${missingFields.map(snakeCase).join(', ')}`,
    );
  }
  const requiredValues = Object.fromEntries(required.map((field) => [field, fields[field]]));
  const extraSettings = source === 'cloudStorage' ? parseCloudStorage(fields) : {};
  const { platformLogsSettings } = settings;
  return {
    [source]: { state: denied, ...requiredValues, ...extraSettings },
    ...(platformLogsSettings && { platformLogsSettings: { severity: platformLogsSettings.severity } }),
  };
}

type RawSettings = Readonly<Record<string, unknown>>;

function parseCloudStorage(settings: RawSettings): object {
  const { bucket, matchGlob, minimumObjectCreateTime } = settings;
  // The bucket name must be given "without any prefix like gs://" (google/pubsub/v1/pubsub.proto).
  if (String(bucket).includes('/')) throw invalidArgument(`Invalid bucket name: ${String(bucket)}`);
  const format = STORAGE_FORMATS.find((name) => settings[name]) ?? 'textFormat';
  return {
    [format]: format === 'textFormat' ? parseTextFormat(settings['textFormat']) : {},
    ...(matchGlob ? { matchGlob } : {}),
    ...(minimumObjectCreateTime ? { minimumObjectCreateTime } : {}),
  };
}

function parseTextFormat(settings: unknown): object {
  const { delimiter } = (settings ?? {}) as Readonly<{ delimiter?: string }>;
  if (delimiter !== undefined && delimiter.length !== 1) {
    throw invalidArgument(
      `Delimiter for Cloud Storage ingestion text format must be a single character. Delimiter provided: ${delimiter}`,
    );
  }
  return { delimiter: delimiter ?? '\n' };
}
