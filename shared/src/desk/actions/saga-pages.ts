/** The list of saga instances by state, and the page of one instance. */
import { optionError } from '../../core/errors.ts';
import { awaitedActionOf, hasLateSuccess } from '../../sagas/instance.ts';
import { SAGA_TIMES } from '../../sagas/saga-store.ts';
import { describeUnanswered, type SagaStepView, type SagaView, stepNote } from '../../sagas/view.ts';
import { type Action, action, canSeeData } from '../core/action.ts';
import { CONSUMER_PARAMETER, consumerLinks } from '../core/consumers.ts';
import { idOf } from '../core/deployment.ts';
import { type Desk, selectConsumer, notFound } from '../core/desk.ts';
import { fillPage } from '../core/fill-page.ts';
import * as parameter from '../../core/parameters.ts';
import { type Block, type Cell, link, links, nextPage, pageQualifier } from '../core/view.ts';
import { jsonPreview } from './json-preview.ts';
import { sagaTimeline } from './saga-timeline.ts';
import {
  findOrchestrators,
  hasOnlyLateSuccesses,
  instanceNameOf,
  splitInstanceName,
  possibleOrchestrators,
  sagasOf,
} from './sagas.ts';

const STATE_FILTERS = ['all', 'parked', 'running', 'compensating', 'completed', 'compensated'] as const;
type StateFilter = (typeof STATE_FILTERS)[number];

const TONE_BY_STATE = {
  parked: 'error',
  compensating: 'warning',
  completed: 'good',
  compensated: 'warning',
} as const;

function stateCell(state: SagaView['state'], isParked: boolean): Cell {
  const text = isParked ? 'parked' : state;
  return text === 'running' ? text : { text, tone: TONE_BY_STATE[text] };
}

/** Each instance is listed under one state: a parked instance is not also listed as running. */
function queryOf(state: StateFilter) {
  if (state === 'all') return {};
  return state === 'parked' ? { parked: true } : { state, parked: false };
}

function describeProgress({ state, steps, reason }: SagaView): string {
  if (state === 'compensated') return reason ?? '';
  const openStepNames = steps.filter((step) => awaitedActionOf(step) !== undefined).map(({ name }) => name);
  if (state === 'compensating' && openStepNames.length === 0) return 'Waiting for an operator';
  if (state === 'compensating') return `Undoing ${openStepNames.join(', ')}`;
  const finishedCount = steps.filter(({ status }) => status === 'done' || status === 'skipped').length;
  return `${finishedCount} of ${steps.length} steps${openStepNames.length > 0 ? `, waiting for ${openStepNames.join(', ')}` : ''}`;
}

const capitalise = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);

const NO_SAGAS_TEXT =
  'No sagas yet. A saga appears here if a saga function runs it, or after your app has started its first instance.';

async function selectOrchestrator(desk: Desk, consumer: string | undefined) {
  const orchestrators = await findOrchestrators(desk);
  const candidates = possibleOrchestrators(desk);
  const orchestrator =
    consumer === undefined ? (orchestrators[0] ?? candidates[0]) : selectConsumer(candidates, consumer);
  const otherConsumers = orchestrators
    .filter((other) => other !== orchestrator)
    .map((other) => other.consumer);
  return { described: orchestrator, otherConsumers, hasSagas: orchestrators.length > 0 };
}

const listAction = action({
  name: 'sagas list',
  title: 'Sagas',
  summary: 'Lists saga instances by state, oldest first. A parked instance needs your attention.',
  role: 'viewer',
  isInMenu: true,
  parameters: {
    state: parameter.withDefault(parameter.choice('only instances in this state', STATE_FILTERS), 'parked'),
    consumer: CONSUMER_PARAMETER,
    saga: parameter.text('only instances of this saga'),
    ...parameter.PAGINATION,
  },
  async run(desk, { state, consumer, saga, ...pagination }) {
    const { described, ...orchestrators } = await selectOrchestrator(desk, consumer);
    const page =
      described &&
      (await fillPage(desk, pagination, async ({ limit, after }) => {
        const query = {
          ...queryOf(state),
          pageSize: limit,
          ...(saga && { saga }),
          ...(after && { pageToken: after }),
        };
        const { sagas, nextPageToken } = await sagasOf(desk, described).list(query);
        return { items: sagas, next: nextPageToken };
      }));
    const instances = (page?.items ?? []).map((entry) => ({
      name: instanceNameOf(entry),
      state: entry.state,
      startedAt: entry.startedAt,
      problems: entry.problems,
      progress: describeProgress(entry),
      steps: entry.steps.map((step) => `${step.name}: ${stepNote(entry, step) ?? step.status}`),
    }));
    return { consumer: described?.consumer, ...orchestrators, instances, nextPageToken: page?.next };
  },
  view({ consumer, otherConsumers, hasSagas, instances, nextPageToken }, input) {
    if (!hasSagas) return [{ kind: 'text', text: NO_SAGAS_TEXT }];
    const { state, saga, pageToken } = input;
    const stateQualifier = state === 'all' ? '' : `${state} `;
    const rowSelection = {
      parameter: 'instances',
      values: instances.map(({ name }) => name),
      calls: [
        link('Retry selected', 'sagas retry', { consumer }),
        link('Cancel selected', 'sagas cancel', { consumer }),
        link('Settle a step', 'sagas settle', { consumer }),
      ],
    };
    return [
      consumerLinks('sagas list', consumer, otherConsumers, { state, saga }),
      {
        kind: 'links',
        label: 'State',
        links: STATE_FILTERS.map((entry) =>
          link(capitalise(entry), 'sagas list', { state: entry, consumer, saga }),
        ),
        current: capitalise(state),
      },
      {
        kind: 'table',
        title: `${capitalise(state)} instances (orchestrator: ${consumer})`,
        columns: ['Instance', 'State', 'Started', 'Progress', 'Problems'],
        rows: instances.map((entry) => [
          link(entry.name, 'sagas show', { consumer, instance: entry.name }),
          stateCell(entry.state, entry.problems.length > 0),
          entry.startedAt,
          entry.progress,
          entry.problems.join('; '),
        ]),
        empty: `No ${stateQualifier}instances${pageQualifier(pageToken, nextPageToken)}.`,
        ...(state === 'parked' && { select: rowSelection }),
      },
      links(state === 'parked' && saga !== undefined && link('Retry all', 'sagas retry', { consumer, saga })),
      nextPage('sagas list', { ...input, consumer }, nextPageToken),
      {
        kind: 'form',
        call: link('Open an instance', 'sagas show', { consumer }),
        ask: ['instance'],
        isFolded: true,
      },
    ];
  },
});

const RETENTION_NOTE = `A finished instance is deleted after ${SAGA_TIMES.endedRetentionMs / 86_400_000} days`;

function changeLinks(consumer: string, instance: SagaView): Block | undefined {
  if (!instance.isParked) return undefined;
  const input = { consumer, instances: [instanceNameOf(instance)] };
  const isPastPivot = instance.steps.some(({ kind, status }) =>
    kind === 'pivot' ? status === 'done' : kind === 'retriable' && (status === 'doing' || status === 'done'),
  );
  const settleLink = (step: SagaStepView) =>
    link(`Settle step ${step.name}`, 'sagas settle', {
      ...input,
      step: step.name,
      outcome: step.status === 'undoing' || hasLateSuccess(step) ? 'undone' : undefined,
    });
  return links(
    !hasOnlyLateSuccesses(instance) && link('Retry', 'sagas retry', input),
    instance.state === 'running' && !isPastPivot && link('Cancel', 'sagas cancel', input),
    ...instance.steps.filter(({ problem }) => problem !== undefined).map(settleLink),
  );
}

const lateSuccessWarning = ({ name }: SagaStepView): Block => ({
  kind: 'text',
  text: {
    tone: 'error',
    text: `Step ${name} succeeded after the saga had given it up. Make sure that it is undone by hand, and then settle it as undone.`,
  },
});

/** A participant that fails sends no reply, so only its log and its dead letters have the error. */
function findParticipants({ description }: Desk, { steps }: SagaView): readonly string[] {
  const topics = steps
    .filter((step) => step.problem !== undefined && awaitedActionOf(step) !== undefined)
    .map(({ topic }) => topic);
  return description.functions
    .filter(({ sourceTopic }) => topics.includes(sourceTopic) || topics.includes(idOf(sourceTopic)))
    .map(({ consumer }) => consumer);
}

const showAction = action({
  name: 'sagas show',
  title: 'Saga',
  summary: 'Shows the steps and compensations of one saga instance.',
  role: 'viewer',
  isLive: true,
  operand: 'instance',
  parameters: {
    instance: parameter.required(parameter.text('the instance, as SAGA/ID')),
    consumer: CONSUMER_PARAMETER,
  },
  async run(desk, input, actor) {
    const [saga, id] = splitInstanceName(input.instance);
    if (saga === '' || id === '')
      throw optionError('instance', input.instance, 'SAGA/ID, such as place-order/17');
    const candidates = possibleOrchestrators(desk);
    for (const orchestrator of input.consumer === undefined
      ? candidates
      : [selectConsumer(candidates, input.consumer)]) {
      const storedInstance = await sagasOf(desk, orchestrator).inspect(saga, id);
      if (storedInstance === undefined) continue;
      const instance = canSeeData(actor) ? storedInstance : withoutData(storedInstance);
      const participants = findParticipants(desk, instance);
      return { consumer: orchestrator.consumer, isDataHidden: !canSeeData(actor), instance, participants };
    }
    throw notFound(`saga instance ${JSON.stringify(input.instance)}. ${RETENTION_NOTE}`);
  },
  view: ({ consumer, isDataHidden, instance, participants }) => [
    {
      kind: 'facts',
      title: instanceNameOf(instance),
      facts: [
        ['State', stateCell(instance.state, instance.isParked)],
        ['Cause of compensation', instance.reason],
        ['Orchestrator', link(consumer, 'sagas list', { consumer, state: 'all' })],
        ['Version', instance.version],
        ['Deadline', instance.isEnded ? undefined : instance.deadlineAt],
        ['Next timer', instance.wakeAt],
      ],
    },
    ...instance.steps.filter(hasLateSuccess).map(lateSuccessWarning),
    ...describeUnanswered(instance).map((text): Block => ({ kind: 'text', text })),
    changeLinks(consumer, instance),
    links(
      ...participants.map((participant) =>
        link(`Dead letters of ${participant}`, 'dead-letters list', { consumer: participant }),
      ),
    ),
    sagaTimeline(instance),
    {
      kind: 'table',
      title: 'Steps',
      columns: ['Step', 'Kind', 'Status', 'Attempts', ...(isDataHidden ? [] : ['Reply'])],
      rows: instance.steps.map((step) => [
        step.name,
        step.kind,
        stepNote(instance, step) ?? step.status,
        step.attempt,
        ...(isDataHidden ? [] : [jsonPreview(step.reply, 200)]),
      ]),
      empty: 'This saga has no steps.',
    },
    !isDataHidden && { kind: 'data', title: 'Data', text: jsonPreview(instance.data), isFolded: true },
    {
      kind: 'text',
      text: `An instance stores its last 100 events, and a send time only for commands that await a reply. ${RETENTION_NOTE}.`,
    },
  ],
});

const withoutData = (instance: SagaView): SagaView => ({
  ...instance,
  data: undefined,
  steps: instance.steps.map(({ reply: _reply, ...step }) => step),
});

export const SAGA_PAGE_ACTIONS: readonly Action[] = [listAction, showAction];
