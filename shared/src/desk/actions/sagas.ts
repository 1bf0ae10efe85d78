/**
 * Sagas that wait for an operator: their list, and the plans that retry, cancel or settle them. Each is a call to the
 * orchestrator under an ID of the plan and the instance, which the orchestrator applies once however often it is made.
 */
import { codeOf, refusedAs } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import { decodeText, InputError, parseJsonDocument } from '../../input/index.ts';
import { MAX_STATE_BYTES } from '../../sagas/size.ts';
import { isOpenFor } from '../../sagas/operations.ts';
import { type CallAnswer, type CallOptions, type Sagas, sagas } from '../../sagas/sagas.ts';
import { type SagaView, stepNote } from '../../sagas/view.ts';
import { type Action, action, type Watch } from '../core/action.ts';
import { CONSUMER, consumersAmong, otherConsumerLinks } from '../core/consumers.ts';
import type { DescribedFunction, Orchestrator } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { type Candidate, changed, DONE, failed, type Kind, kind, pagesOf, type Run } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { link, links, nextPage, onThisPage } from '../core/view.ts';

const ORCHESTRATING = consumersAmong(({ description: { functions, orchestrators } }) => [
  ...functions.filter((described) => described.kind === 'saga'),
  ...orchestrators,
  // Only the user's code knows which of these run a saga.
  ...functions.filter(({ kind, delays }) => kind === 'subscriber' && delays !== undefined),
]);

function sagasOf(desk: Desk, described: DescribedFunction | Orchestrator): Sagas {
  const { publisher, clock } = desk;
  const [store, topic] =
    'kind' in described
      ? [desk.storesOf(described).sagas, described.delays?.topic ?? described.sourceTopic]
      : [desk.sagasOf(described), described.topic];
  return sagas(store, { consumer: described.consumer, topic, publisher, clock, answerTimeout: '10s' });
}

/** The name of a saga has no slash, and the ID of an instance may have some. */
const nameOf = ({ saga, id }: SagaView): string => `${saga}/${id}`;
function partsOf(name: string): [saga: string, id: string] {
  const [saga = '', ...id] = name.split('/');
  return [saga, id.join('/')];
}

const list = action({
  name: 'sagas list',
  title: 'Parked sagas',
  summary: 'Lists the instances of sagas that wait for an operator.',
  role: 'viewer',
  isInMenu: true,
  parameters: { consumer: CONSUMER, saga: parameter.text('only instances of this saga'), ...parameter.PAGE },
  async run(desk, input) {
    const { saga, pageSize, pageToken } = input;
    const { described, whose } = ORCHESTRATING.listed(desk, input);
    const page = await sagasOf(desk, described).list({
      parked: true,
      pageSize,
      ...(saga && { saga }),
      ...(pageToken && { pageToken }),
    });
    const instances = page.sagas.map((one) => ({
      name: nameOf(one),
      state: one.state,
      startedAt: one.startedAt,
      problems: one.problems,
      steps: one.steps.map((step) => `${step.name}: ${stepNote(one, step) ?? step.status}`),
    }));
    return { ...whose, instances, nextPageToken: page.nextPageToken };
  },
  view: ({ consumer, otherConsumers, instances, nextPageToken }, input) => [
    otherConsumerLinks('sagas list', otherConsumers),
    links(input.saga !== undefined && link('Retry all', 'sagas retry', { consumer, saga: input.saga })),
    {
      kind: 'table',
      title: `Parked at ${consumer}`,
      columns: ['Instance', 'State', 'Started', 'Problems', 'Steps'],
      rows: instances.map(({ name, state, startedAt, problems, steps }) => [
        name,
        state,
        startedAt,
        problems.join('; '),
        steps.join(', '),
      ]),
      empty: `No instance${onThisPage(input.pageToken, nextPageToken)} is parked.`,
      select: {
        parameter: 'instances',
        values: instances.map(({ name }) => name),
        calls: [
          link('Retry the selected', 'sagas retry', { consumer }),
          link('Cancel the selected', 'sagas cancel', { consumer }),
          link('Settle a step of the selected', 'sagas settle', { consumer }),
        ],
      },
    },
    nextPage('sagas list', input, nextPageToken),
  ],
});

const SELECTION = {
  instances: parameter.list('each as SAGA/ID, in place of a saga'),
  saga: parameter.text('all parked instances of this saga'),
  consumer: CONSUMER,
} as const;
type Selected = Run<parameter.InputOf<typeof SELECTION>>;

const clientOf = ({ desk, input }: Selected): Sagas => sagasOf(desk, ORCHESTRATING.named(desk, input));

/** A parked instance goes on being tried. It counts as unchanged while it is parked at the same steps. */
const versionOf = ({ state, steps }: SagaView): string =>
  [state, ...steps.flatMap(({ problem }, index) => (problem === undefined ? [] : index))].join('/');

/** `classOf` leaves a parked instance out by giving it another class than `parked`. */
async function* candidates(
  run: Selected,
  classOf = (_found: SagaView): string => 'parked',
): AsyncGenerator<Candidate> {
  const { instances, saga } = run.input;
  if ((instances.length === 0) === (saga === undefined))
    throw refusedAs('the selection', 'unclear', 'either instances or a saga');
  const client = clientOf(run);
  const candidateOf = (id: string, found: SagaView | undefined): Candidate => {
    if (!found?.isParked) {
      const note = found?.state ?? 'there is no such instance';
      return { id, version: '', class: 'not-parked', isIncluded: false, note };
    }
    const [name, note] = [classOf(found), found.problems.join('; ')];
    return { id, version: versionOf(found), class: name, isIncluded: name === 'parked', note };
  };
  for (const name of instances) yield candidateOf(name, await client.inspect(...partsOf(name)));
  if (saga === undefined) return;
  const pages = pagesOf(async ({ after }) => {
    const page = await client.list({ saga, parked: true, ...(after && { pageToken: after }) });
    return { items: page.sagas, next: page.nextPageToken };
  });
  for await (const page of pages) yield* page.map((one) => candidateOf(nameOf(one), one));
}

/** It becomes the `dedupId`, so the orchestrator's inbox would drop a second instance's call under the same ID. */
const callOf = ({ plan }: Selected, instance: string): string => `${plan}-${hashOf(instance)}`;

async function ask(
  run: Selected,
  { id, version }: Item,
  call: (client: Sagas, saga: string, id: string, options: CallOptions) => Promise<CallAnswer>,
) {
  const client = clientOf(run);
  const found = await client.inspect(...partsOf(id));
  const isRepeat = found?.history.some((event) => event.id === callOf(run, id));
  if (!isRepeat && (!found?.isParked || versionOf(found) !== version))
    return changed('it has moved on since the dry run');
  try {
    const { answer } = await call(client, ...partsOf(id), { call: callOf(run, id) });
    return outcomeOf(answer);
  } catch (error) {
    if (codeOf(error) !== 'SAGA_NO_ANSWER') throw error;
    return { status: 'sent', receipt: null } as const;
  }
}

async function confirm(run: Selected, { id }: Item) {
  const found = await clientOf(run).inspect(...partsOf(id));
  const answer = found?.history.find((event) => event.id === callOf(run, id))?.answer;
  if (answer !== undefined) return outcomeOf(answer);
  return found === undefined || found.isEnded ? changed('it ended before the call came') : undefined;
}

function outcomeOf(answer: string) {
  const note = `the orchestrator answered ${answer}`;
  if (['retried', 'settled', 'cancelling', 'asked'].includes(answer)) return { ...DONE, note };
  return answer === 'failed' || answer === 'notOpen' ? failed(note) : changed(note);
}

/** Throws ConfigError `INVALID_OPTION`. Its text goes into the audit, and so quotes nothing of the reply. */
function parseReply({ reply, outcome }: Readonly<{ reply: Buffer | undefined; outcome: string }>): unknown {
  if (reply === undefined) return undefined;
  if (outcome !== 'done') throw refusedAs('reply', `given with ${outcome}`, 'a reply only with done');
  if (reply.length > MAX_STATE_BYTES)
    throw refusedAs('reply', `${reply.length} bytes long`, `at most ${MAX_STATE_BYTES} bytes`);
  try {
    return parseJsonDocument(decodeText(reply, 'reply'), 'reply').value;
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    const problem = error.problem.replace(/^duplicate key ".*"/, 'duplicate key');
    throw refusedAs(
      'reply',
      `no JSON that can be read (line ${error.line}: ${problem})`,
      'JSON in UTF-8 or UTF-16',
    );
  }
}

const OF_SAGAS = {
  role: 'operator',
  operand: 'instances',
  parameters: SELECTION,
  isRepeatable: false,
  candidates: (run: Selected) => candidates(run),
  confirm,
} as const;
const NOT_PARKED = { 'not-parked': 'It does not wait for an operator.' } as const;

export const sagaWatches = (desk: Desk): readonly Watch[] =>
  ORCHESTRATING.all(desk).map((described) => ({
    subject: `the sagas of ${described.consumer}`,
    link: link(`Sagas of ${described.consumer} are parked`, 'sagas list', { consumer: described.consumer }),
    holds: async () => (await sagasOf(desk, described).list({ parked: true, pageSize: 1 })).sagas.length > 0,
  }));

export const SAGA_LISTS: readonly Action[] = [list];

export const SAGA_KINDS: readonly Kind[] = [
  kind({
    ...OF_SAGAS,
    name: 'sagas retry',
    title: 'Retry parked sagas',
    summary: 'Plans to send the open commands of parked instances again, now.',
    classes: {
      parked:
        'Its open commands are sent again. The plan does not wait for the replies, so it may park again.',
      ...NOT_PARKED,
    },
    act: (run, item) => ask(run, item, (client, ...call) => client.retry(...call)),
  }),
  kind({
    ...OF_SAGAS,
    name: 'sagas cancel',
    title: 'Cancel parked sagas',
    summary: 'Plans to give parked instances up.',
    classes: { parked: 'It is compensated, unless its pivot is done.', ...NOT_PARKED },
    act: (run, item) => ask(run, item, (client, ...call) => client.cancel(...call)),
  }),
  kind({
    ...OF_SAGAS,
    name: 'sagas settle',
    title: 'Settle a step',
    summary: 'Plans to write the outcome of a step that no participant will report any more.',
    role: 'editor',
    parameters: {
      step: parameter.required(parameter.text('the name of the step')),
      outcome: parameter.required(
        parameter.choice('what the step has come to', ['done', 'refused', 'undone']),
      ),
      // Reports and the audit show bytes as a hash.
      reply: parameter.bytes(
        'of a step that is done: the JSON that its participant would have replied',
        262_144,
      ),
      ...SELECTION,
    },
    classes: {
      parked: 'The instance goes on as if the participant had answered so.',
      'not-open': 'The step does not wait for this outcome.',
      'parked-elsewhere':
        'The step has no problem, and its participant may still answer. To settle it all the same, name the instance.',
      ...NOT_PARKED,
    },
    candidates(run) {
      const { step, outcome, saga } = run.input;
      parseReply(run.input);
      return candidates(run, ({ steps }) => {
        const found = steps.find(({ name }) => name === step);
        if (found === undefined || !isOpenFor(found, outcome)) return 'not-open';
        return saga !== undefined && found.problem === undefined ? 'parked-elsewhere' : 'parked';
      });
    },
    act(run, item) {
      const options = {
        outcome: run.input.outcome,
        reply: parseReply(run.input),
        reason: `plan ${run.plan} of the desk`,
      };
      return ask(run, item, (client, saga, id, call) =>
        client.settle(saga, id, run.input.step, { ...call, ...options }),
      );
    },
  }),
];
