/** The `erase` command. */
import { hashOf } from '../core/hash.ts';
import { flag, required } from '../desk/core/parameters.ts';
import { fullName } from '../environment/index.ts';
import { type Command, command } from './command.ts';
import * as p from './parameters.ts';

export const ERASE_COMMAND: Command = command({
  name: 'erase',
  summary: 'Delete the deduplication record of one message.',
  details: 'If a message with the same identity arrives afterwards, it is processed again.',
  example: '--dedup-id order-42 --consumer billing --subscription billing --dry-run',
  isLenient: true,
  parameters: {
    dedupId: p.string("the publisher's dedupId"),
    messageId: p.string('the Pub/Sub message ID, if the message has no dedupId'),
    consumer: required(p.string("the function's consumer name", 'CONSUMER')),
    subscription: required(p.string("the function's subscription ID or full name", 'SOURCE_SUBSCRIPTION')),
    dryRun: flag('show the record without deleting it'),
    collection: p.collection('claims'),
    ...p.FIRESTORE,
  },
  read({ dedupId, messageId, consumer, dryRun, ...input }, environment) {
    const { prefix, ...firestore } = p.readFirestore(input, environment);
    const subscription = fullName(firestore.project, 'subscriptions', '--subscription', input.subscription);
    if ((dedupId === undefined) === (messageId === undefined))
      throw new Error('Pass either --dedup-id or --message-id.');
    const identity = dedupId ?? messageId;
    if (!identity) throw new Error('The ID is empty.');
    const key = hashOf(consumer, subscription, dedupId === undefined ? 'messageId' : 'dedupId', identity);
    return {
      ...firestore,
      command: { key, isDry: dryRun },
      collection: p.checkCollection('--collection', input.collection ?? `${prefix}-claims`),
    };
  },
  run: async (line) => (await import('./firestore-erase.ts')).runErase(line),
});
