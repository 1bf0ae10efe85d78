/** The `sagas` commands. */
import { choice, flag, required, withDefault } from '../core/parameters.ts';
import { fullName } from '../environment/index.ts';
import { decodeJson } from '../input/json.ts';
import { type Command, commandGroup } from './command.ts';
import * as p from './parameters.ts';
import type { SagasCommand } from './run-sagas.ts';

const topicParameter = p.string("the orchestrator's topic", 'SAGA_TOPIC');
const waitParameter = withDefault(p.duration("how long to wait for the orchestrator's reply"), '30s');

const sagasSubcommand = commandGroup({
  target: 'firestore',
  parameters: {
    consumer: required(p.string("the orchestrator's consumer name", 'CONSUMER')),
    collection: p.collection('sagas'),
    config: p.CONFIG_OPTION,
    ...p.FIRESTORE_PARAMETERS,
    topic: p.hiddenParameter(topicParameter),
    wait: p.hiddenParameter(waitParameter),
  },
  read(input, operation: SagasCommand, environment, target) {
    const { prefix, ...firestore } = p.readFirestore(input, environment, target);
    return {
      ...firestore,
      command: operation,
      collection: p.checkCollection('--collection', input.collection ?? `${prefix}-sagas`),
      consumer: input.consumer,
      wait: input.wait,
      ...(input.topic !== undefined && {
        topic: fullName(firestore.project, 'topics', '--topic', input.topic),
      }),
    };
  },
  run: async (request) => (await import('./firestore-sagas.ts')).runInFirestore(request),
});

const INSTANCE_PARAMETERS = {
  saga: required(p.string('the saga name')),
  id: required(p.string('the instance ID')),
};
const CALL_PARAMETERS = {
  topic: required(topicParameter),
  call: p.string('repeat the call with this name; it is applied once and returns the same result'),
  wait: waitParameter,
};

function parseReply(text: string, label: string): unknown {
  try {
    return decodeJson(text, label, BigInt);
  } catch (error) {
    if (error instanceof Error && error.cause instanceof SyntaxError) p.reject(label, text, 'JSON');
    throw error;
  }
}

export const SAGAS_COMMANDS: readonly Command[] = [
  sagasSubcommand({
    name: 'sagas list',
    usesDev: true,
    summary: 'List the saga instances of an orchestrator.',
    example: '--consumer trips --state running --older-than 1h',
    parameters: {
      saga: p.string('filter by saga name'),
      state: choice('filter by state', ['running', 'compensating', 'completed', 'compensated']),
      version: p.integer('filter by definition version', 1, Number.MAX_SAFE_INTEGER),
      olderThan: p.duration('filter by minimum age'),
      parked: flag('list only parked instances'),
      page: p.PAGE_TOKEN,
      pageSize: p.PAGE_SIZE,
    },
    read: ({ saga, state, version, olderThan, parked, page: pageToken, pageSize }) => ({
      kind: 'list',
      options: p.omitUndefined({
        saga,
        state,
        version,
        olderThan,
        parked: parked || undefined,
        pageToken,
        pageSize,
      }),
    }),
  }),
  sagasSubcommand({
    name: 'sagas inspect',
    usesDev: true,
    summary: 'Show the steps, problems and history of an instance.',
    example: 'trip trip-42 --consumer trips',
    parameters: INSTANCE_PARAMETERS,
    operands: ['saga', 'id'],
    read: ({ saga, id }) => ({ kind: 'inspect', saga, id }),
  }),
  ...(
    [
      ['cancel', 'Cancel an instance. Prints cancelling, asked (the pivot step decides) or tooLate.'],
      ['retry', 'Resend every open command of an instance.'],
    ] as const
  ).map(([kind, summary]) =>
    sagasSubcommand({
      name: `sagas ${kind}`,
      summary,
      example: 'trip trip-42 --consumer trips --topic trips',
      parameters: { ...INSTANCE_PARAMETERS, ...CALL_PARAMETERS },
      operands: ['saga', 'id'],
      read: ({ saga, id, call }) => ({ kind, saga, id, ...p.omitUndefined({ call }) }),
    }),
  ),
  sagasSubcommand({
    name: 'sagas settle',
    summary: 'Set the outcome of a step in a parked instance.',
    details:
      'Commands that were already sent can still run. If a step succeeds after you settle it as refused, the saga undoes it. A pivot step has no undo, so it parks the instance again.',
    example: 'trip trip-42 hotel done --reason "booked by phone" --consumer trips --topic trips',
    parameters: {
      ...INSTANCE_PARAMETERS,
      step: required(p.string('the step name')),
      outcome: required(choice('the outcome', ['done', 'refused', 'undone'])),
      reason: required(p.string('why you settle the step')),
      reply: p.customParameter("the step's reply, if the outcome is done", parseReply, 'JSON'),
      ...CALL_PARAMETERS,
    },
    operands: ['saga', 'id', 'step', 'outcome'],
    read({ saga, id, step, outcome, reason, reply, call }) {
      if (reason === '') throw new Error('--reason needs a value.');
      if (reply !== undefined && outcome !== 'done') throw new Error('--reply works only with done.');
      return { kind: 'settle', saga, id, step, outcome, reason, ...p.omitUndefined({ reply, call }) };
    },
  }),
];
