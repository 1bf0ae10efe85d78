/** The `outbox` commands. */
import { required } from '../desk/core/parameters.ts';
import { type Command, commandGroup } from './command.ts';
import * as p from './parameters.ts';
import type { OutboxCommand } from './run-outbox.ts';

const command = commandGroup({
  isLenient: true,
  parameters: {
    collection: p.collection('outbox', 'the collection name before -rows and -streams'),
    counters: p.collection('counters', "the collection of the publishers' counters"),
    counterScope: p.string("the scope of the publishers' counters", 'COUNTER_SCOPE'),
    ...p.FIRESTORE,
    epoch: p.IGNORED,
    pageSize: p.IGNORED,
  },
  read(input, operation: OutboxCommand, environment) {
    const { prefix, ...firestore } = p.readFirestore(input, environment);
    const collection = p.checkCollection('--collection', input.collection ?? `${prefix}-outbox`);
    return {
      ...firestore,
      command: operation,
      rows: `${collection}-rows`,
      streams: `${collection}-streams`,
      counters: p.checkCollection('--counters', input.counters ?? `${prefix}-counters`),
      ...p.defined({ scope: input.counterScope }),
    };
  },
  run: async (line) => (await import('./firestore-outbox.ts')).runInFirestore(line),
});

const STREAM = {
  key: required(p.string('the sequence key of the stream')),
  epoch: p.string('select the stream of an earlier counter, as "outbox list" shows it'),
};

const LIST = command({
  name: 'outbox list',
  summary: 'List blocked streams, and unordered rows that failed permanently.',
  example: '--page-size 20',
  parameters: { pageSize: p.PAGE_SIZE },
  read: ({ pageSize }) => ({ kind: 'list', limit: pageSize }),
});

export const OUTBOX_COMMANDS: readonly Command[] = [
  LIST,
  { ...LIST, name: 'outbox troubled', deprecation: '`outbox troubled` is deprecated; use `outbox list`' },
  command({
    name: 'outbox resume',
    summary: 'Retry the row that blocks a stream.',
    example: 'order-42',
    parameters: STREAM,
    operands: ['key'],
    read: ({ key, epoch }) => ({ kind: 'resume', key, ...p.defined({ epoch }) }),
  }),
  command({
    name: 'outbox skip',
    summary: 'Skip the row that blocks a stream. Every consumer gets a gap.',
    example: 'order-42 7',
    parameters: { key: STREAM.key, number: required(p.SEQUENCE_NUMBER), epoch: STREAM.epoch },
    operands: ['key', 'number'],
    read: ({ key, number, epoch }) => ({ kind: 'skip', key, number, ...p.defined({ epoch }) }),
  }),
  command({
    name: 'outbox reopen',
    summary: 'Retry an unordered row that failed permanently.',
    example: 'Zk3vQ1x8TnB0aLw5yHc7RmE2uJd9sPo4gXi6VfK_t-A',
    parameters: { row: required(p.string('the row ID, as "outbox list" shows it')) },
    operands: ['row'],
    read: ({ row }) => ({ kind: 'reopen', row }),
  }),
];
