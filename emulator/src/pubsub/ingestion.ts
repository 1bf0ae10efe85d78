/**
 * Validates and stores a topic's ingestion settings as the service does, but never ingests. The emulator has no cloud
 * source to read, so it reports what the service reports without read access: the topic's state is
 * INGESTION_RESOURCE_ERROR and the source's state is permission denied. A program therefore cannot mistake the topic
 * for a working one.
 */
import { invalidArgument } from '../edge/status.ts';
import { snakeCase } from '../edge/proto-json.ts';
import type { Ingestion, IngestionSource } from './wire.ts';

type Kind = Readonly<{
  title: string;
  /** The required string fields. */
  required: readonly string[];
  /** The source state that means permission denied. */
  denied: string;
}>;

const ACCOUNT = 'gcpServiceAccount';

const KINDS: Readonly<Record<IngestionSource, Kind>> = {
  awsKinesis: {
    title: 'AwsKinesis',
    required: ['streamArn', 'consumerArn', 'awsRoleArn', ACCOUNT],
    denied: 'KINESIS_PERMISSION_DENIED',
  },
  cloudStorage: { title: 'CloudStorage', required: ['bucket'], denied: 'CLOUD_STORAGE_PERMISSION_DENIED' },
  azureEventHubs: {
    title: 'AzureEventHubs',
    required: ['resourceGroup', 'namespace', 'eventHub', 'clientId', 'tenantId', 'subscriptionId', ACCOUNT],
    denied: 'EVENT_HUBS_PERMISSION_DENIED',
  },
  awsMsk: {
    title: 'AwsMsk',
    required: ['clusterArn', 'topic', 'awsRoleArn', ACCOUNT],
    denied: 'MSK_PERMISSION_DENIED',
  },
  confluentCloud: {
    title: 'ConfluentCloud',
    required: ['bootstrapServer', 'clusterId', 'topic', 'identityPoolId', ACCOUNT],
    denied: 'CONFLUENT_CLOUD_PERMISSION_DENIED',
  },
};
const SOURCES = Object.keys(KINDS) as readonly IngestionSource[];
const FORMATS = ['textFormat', 'avroFormat', 'pubsubAvroFormat'] as const;

/**
 * Validates the settings. Throws INVALID_ARGUMENT, with the wording of Google's emulator, if the source is missing or
 * incomplete.
 */
export function ingestion(given: Ingestion | null): Ingestion | null {
  if (given === null) return null;
  const source = SOURCES.find((name) => given[name]);
  const fields = source && given[source];
  if (!source || !fields) throw invalidArgument('No ingestion source provided');
  const { title, required, denied } = KINDS[source];
  const missing = required.filter((field) => !fields[field]);
  if (missing.length > 0) {
    throw invalidArgument(
      `Missing required fields for ${title} ingestion settings: ${missing.map(snakeCase).join(', ')}`,
    );
  }
  const texts = Object.fromEntries(required.map((field) => [field, fields[field]]));
  const more = source === 'cloudStorage' ? cloudStorage(fields) : {};
  const { platformLogsSettings } = given;
  return {
    [source]: { state: denied, ...texts, ...more },
    ...(platformLogsSettings && { platformLogsSettings: { severity: platformLogsSettings.severity } }),
  };
}

type Given = Readonly<Record<string, unknown>>;

function cloudStorage(given: Given): object {
  const { bucket, matchGlob, minimumObjectCreateTime } = given;
  // "Without any prefix like gs://": google/pubsub/v1/pubsub.proto
  if (String(bucket).includes('/')) throw invalidArgument(`Invalid bucket name: ${String(bucket)}`);
  const format = FORMATS.find((name) => given[name]) ?? 'textFormat';
  return {
    [format]: format === 'textFormat' ? textFormat(given['textFormat']) : {},
    ...(matchGlob ? { matchGlob } : {}),
    ...(minimumObjectCreateTime ? { minimumObjectCreateTime } : {}),
  };
}

function textFormat(given: unknown): object {
  const { delimiter } = (given ?? {}) as Readonly<{ delimiter?: string }>;
  if (delimiter !== undefined && delimiter.length !== 1) {
    throw invalidArgument(
      `Delimiter for Cloud Storage ingestion text format must be a single character. Delimiter provided: ${delimiter}`,
    );
  }
  return { delimiter: delimiter ?? '\n' };
}
