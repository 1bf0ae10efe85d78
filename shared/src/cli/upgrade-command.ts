/** The `upgrade` command. */
import { flag } from '../core/parameters.ts';
import { fullName } from '../environment/index.ts';
import { type Command, command, toOptionName } from './command.ts';
import * as p from './parameters.ts';

const shardCountParameter = (storeName: string, max: number) =>
  p.integer(`the "shards" option of ${storeName}, 1 to ${max} (default: 16)`, 1, max);

export const UPGRADE_COMMAND: Command = command({
  name: 'upgrade',
  summary: "Convert the first release's Firestore documents to the current format.",
  details:
    'Converts schedules, the outbox, the inbox and ordered streams. Stop all functions, subscribers, publishers, ' +
    'relays and the republisher first, unless you pass --dry-run. You can interrupt the command and run it again, ' +
    'but you cannot undo it. Progress goes to standard error. Exits with code 1 if a document was not converted.',
  example: 'orders-fifo=orders-fifo-push --project shop --dry-run',
  parameters: {
    pair: p.repeatableParameter(
      p.string(
        'CONSUMER=SUBSCRIPTION for each consumer that has ordered streams, or CONSUMER= if its streams span all ' +
          'subscriptions. A dry run without pairs lists those consumers.',
      ),
    ),
    dryRun: flag('read and report, but write nothing'),
    ...p.FIRESTORE_PARAMETERS,
    pubsubProject: p.string('the project of short topic and subscription names (default: --project)'),
    literalSources: flag('use each SUBSCRIPTION as typed, for receivers with a custom "source" option'),
    prefix: p.string('the collection prefix, if it is not pubsub-guarantees', 'COLLECTION_PREFIX'),
    schedules: p.string('the collection of schedules (default: PREFIX-schedules)'),
    outboxRows: p.string('the collection of outbox rows (default: PREFIX-outbox-rows)'),
    outboxStreams: p.string('the collection of outbox streams (default: PREFIX-outbox-streams)'),
    inboxRows: p.string("the old inbox's outgoing messages (default: PREFIX-outbox)"),
    order: p.string('the collection of ordered streams (default: PREFIX-order)'),
    scheduleShards: shardCountParameter('firestoreLedger', 256),
    outboxShards: shardCountParameter('firestoreOutbox', 256),
    orderShards: shardCountParameter('firestoreStreams', 100),
  },
  operands: ['pair'],
  read(input, environment) {
    const emptyOption = Object.entries(input).find(([, value]) => value === '');
    if (emptyOption !== undefined) throw new Error(`--${toOptionName(emptyOption[0])} needs a value.`);
    const { prefix, ...firestore } = p.readFirestore(input, {
      ...environment,
      COLLECTION_PREFIX: input.prefix,
      // The data to upgrade is older than any deployment that sets this variable.
      PUBSUB_GUARANTEES: undefined,
    });
    const {
      schedules,
      outboxRows,
      outboxStreams,
      inboxRows,
      order,
      pubsubProject = firestore.project,
    } = input;
    if (/[\s/]/.test(pubsubProject)) throw new Error('--pubsub-project must be a project ID.');
    const toSource = (name: string): string =>
      name === '' || input.literalSources
        ? name
        : fullName(pubsubProject, 'subscriptions', 'SUBSCRIPTION', name);
    const options = {
      project: pubsubProject,
      sources: parseConsumerSources(input.pair, toSource),
      prefix,
      collections: { schedules, outboxRows, outboxStreams, inboxRows, order },
      shards: { schedules: input.scheduleShards, outbox: input.outboxShards, order: input.orderShards },
      dryRun: input.dryRun,
    };
    return { ...firestore, options };
  },
  run: async (request) => (await import('./firestore-upgrade.ts')).runUpgrade(request),
});

function parseConsumerSources(
  pairs: readonly string[],
  toSource: (name: string) => string,
): ReadonlyMap<string, string> {
  const sources = new Map<string, string>();
  for (const pair of pairs) {
    const separatorIndex = pair.indexOf('=');
    if (separatorIndex < 1)
      throw new Error(`Expected CONSUMER=SUBSCRIPTION or CONSUMER=, but got ${JSON.stringify(pair)}.`);
    const consumer = pair.slice(0, separatorIndex);
    if (sources.has(consumer)) {
      throw new Error(
        `Consumer "${consumer}" is given twice. If its streams span several subscriptions, pass ${consumer}= once.`,
      );
    }
    sources.set(consumer, toSource(pair.slice(separatorIndex + 1)));
  }
  return sources;
}
