/** Parses the command line of `pubsub-guarantees upgrade`. Pure. */
import { parseArgs } from 'node:util';
import { type Environment, firestoreNames, fullName, project } from '../environment/index.ts';
import { textOf } from '../core/errors.ts';
import type { UpgradeOptions } from '../upgrade/upgrade.ts';
import { CommandLineError } from './usage.ts';

export const UPGRADE_HELP = `Usage: pubsub-guarantees upgrade [CONSUMER=SUBSCRIPTION | CONSUMER=]... [options]

Converts the Firestore documents of the first release (schedules, outbox, inbox and ordered streams) to the current
format. Stop all functions, subscribers, publishers, relays and the republisher first, unless you pass --dry-run.
You can interrupt the command and run it again, but you cannot undo it.

  pubsub-guarantees upgrade orders-fifo=orders-fifo-push --project shop --dry-run

Pass one pair for each consumer that has ordered streams. A dry run without pairs lists those consumers.

  CONSUMER=SUBSCRIPTION           the consumer's subscription, as an ID or a full name
  CONSUMER=                       the streams span all subscriptions (consumer scope)

Options:

  --dry-run                       read and report, but write nothing
  --json                          print the report as one JSON object
  --project ID                    default: GOOGLE_CLOUD_PROJECT
  --database ID                   default: FIRESTORE_DATABASE, or (default)
  --pubsub-project ID             the project of short topic and subscription names; default: --project
  --literal-sources               use each SUBSCRIPTION as typed, for receivers with a custom "source" option
  --prefix NAME                   default: COLLECTION_PREFIX, or pubsub-guarantees
  --schedules NAME                default: PREFIX-schedules
  --outbox-rows NAME              default: PREFIX-outbox-rows
  --outbox-streams NAME           default: PREFIX-outbox-streams
  --inbox-rows NAME               the old inbox's outgoing messages; default: PREFIX-outbox
  --order NAME                    default: PREFIX-order
  --schedule-shards N             the "shards" option of firestoreLedger, 1 to 256; default: 16
  --outbox-shards N               the "shards" option of firestoreOutbox, 1 to 256; default: 16
  --order-shards N                the "shards" option of firestoreStreams, 1 to 100; default: 16
  --help

Progress goes to standard error. FIRESTORE_EMULATOR_HOST is respected.
Exit code 0: success; 1: some documents were not converted, or Firestore failed; 2: the command line is wrong.`;

const OPTIONS = {
  'dry-run': { type: 'boolean' },
  json: { type: 'boolean' },
  project: { type: 'string' },
  database: { type: 'string' },
  'pubsub-project': { type: 'string' },
  'literal-sources': { type: 'boolean' },
  prefix: { type: 'string' },
  schedules: { type: 'string' },
  'outbox-rows': { type: 'string' },
  'outbox-streams': { type: 'string' },
  'inbox-rows': { type: 'string' },
  order: { type: 'string' },
  'schedule-shards': { type: 'string' },
  'outbox-shards': { type: 'string' },
  'order-shards': { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const;

export type UpgradeLine = Readonly<{
  project: string;
  database: string;
  json: boolean;
  options: UpgradeOptions;
}>;

/** Throws CommandLineError. */
export function readUpgradeLine(args: readonly string[], environment: Environment): UpgradeLine | 'help' {
  try {
    return read(args, environment);
  } catch (error) {
    throw new CommandLineError(textOf(error));
  }
}

function read(args: readonly string[], environment: Environment): UpgradeLine | 'help' {
  const { values, positionals } = parseArgs({ args: [...args], allowPositionals: true, options: OPTIONS });
  if (values.help === true) return 'help';
  const empty = Object.entries(values).find(([, value]) => value === '');
  if (empty !== undefined) throw new Error(`--${empty[0]} needs a value.`);
  const from: Environment = {
    ...environment,
    ...(values.project !== undefined && { GOOGLE_CLOUD_PROJECT: values.project }),
    ...(values.database !== undefined && { FIRESTORE_DATABASE: values.database }),
    ...(values.prefix !== undefined && { COLLECTION_PREFIX: values.prefix }),
  };
  const { database, collectionPrefix } = firestoreNames(from);
  const pubsubProject = values['pubsub-project'] ?? project(from);
  if (/[\s/]/.test(pubsubProject)) throw new Error('--pubsub-project must be a project ID.');
  const toSource = (name: string): string =>
    name === '' || values['literal-sources'] === true
      ? name
      : fullName(pubsubProject, 'subscriptions', 'SUBSCRIPTION', name);
  return {
    project: project(from),
    database,
    json: values.json === true,
    options: {
      project: pubsubProject,
      sources: parsePairs(positionals, toSource),
      prefix: collectionPrefix,
      collections: {
        schedules: values.schedules,
        outboxRows: values['outbox-rows'],
        outboxStreams: values['outbox-streams'],
        inboxRows: values['inbox-rows'],
        order: values.order,
      },
      shards: {
        schedules: parseShards('--schedule-shards', values['schedule-shards'], 256),
        outbox: parseShards('--outbox-shards', values['outbox-shards'], 256),
        order: parseShards('--order-shards', values['order-shards'], 100),
      },
      dryRun: values['dry-run'] === true,
    },
  };
}

function parsePairs(
  pairs: readonly string[],
  toSource: (name: string) => string,
): ReadonlyMap<string, string> {
  const sources = new Map<string, string>();
  for (const pair of pairs) {
    const at = pair.indexOf('=');
    if (at < 1)
      throw new Error(`Expected CONSUMER=SUBSCRIPTION or CONSUMER=, but got ${JSON.stringify(pair)}.`);
    const consumer = pair.slice(0, at);
    if (sources.has(consumer)) {
      throw new Error(
        `Consumer "${consumer}" is given twice. If its streams span several subscriptions, pass ${consumer}= once.`,
      );
    }
    sources.set(consumer, toSource(pair.slice(at + 1)));
  }
  return sources;
}

function parseShards(option: string, text: string | undefined, max: number): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw new Error(`${option} must be an integer from 1 to ${max}, but is ${JSON.stringify(text)}.`);
}
