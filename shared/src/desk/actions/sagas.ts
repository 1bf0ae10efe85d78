/**
 * Finds a deployment's orchestrators, and declares the plans that retry, cancel or settle parked sagas. Each change is a
 * message to the orchestrator with an ID derived from the plan and the instance, so a repeat is applied only once.
 */
import { codeOf, refusedAs } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import { decodeText, InputError, parseJsonDocument } from '../../input/index.ts';
import { MAX_STATE_BYTES } from '../../sagas/size.ts';
import { isOpenFor } from '../../sagas/operations.ts';
import { type CallAnswer, type CallOptions, type Sagas, sagas } from '../../sagas/sagas.ts';
import type { SagaView } from '../../sagas/view.ts';
import type { Watch } from '../core/action.ts';
import { CONSUMER } from '../core/consumers.ts';
import type { DescribedFunction, Orchestrator } from '../core/description.ts';
import { type Desk, functionOf } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { type Candidate, changed, DONE, failed, type Kind, kind, pagesOf, type Run } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { link } from '../core/view.ts';

type Described = DescribedFunction | Orchestrator;

/** A subscriber with `later` may run a saga. Only the application's code says whether it does. */
export const possibleOrchestrators = ({ description }: Desk): readonly Described[] => [
  ...description.functions.filter(({ kind }) => kind === 'saga'),
  ...description.orchestrators,
  ...description.functions.filter(({ kind, delays }) => kind === 'subscriber' && delays !== undefined),
];

/** Returns the declared orchestrators and the subscribers that have a stored instance. Costs one read per subscriber. */
export async function findOrchestrators(desk: Desk): Promise<readonly Described[]> {
  const found = await Promise.all(
    possibleOrchestrators(desk).map(async (described) => {
      if (!('kind' in described) || described.kind !== 'subscriber') return [described];
      const { sagas: instances } = await sagasOf(desk, described).list({ pageSize: 1 });
      return instances.length > 0 ? [described] : [];
    }),
  );
  return found.flat();
}

export function sagasOf(desk: Desk, described: Described): Sagas {
  const { publisher, clock } = desk;
  const [store, topic] =
    'kind' in described
      ? [desk.storesOf(described).sagas, described.delays?.topic ?? described.sourceTopic]
      : [desk.sagasOf(described), described.topic];
  return sagas(store, { consumer: described.consumer, topic, publisher, clock, answerTimeout: '10s' });
}

/** A saga name cannot contain a slash, but an instance ID can. */
export const nameOf = ({ saga, id }: SagaView): string => `${saga}/${id}`;
export function partsOf(name: string): [saga: string, id: string] {
  const [saga = '', ...id] = name.split('/');
  return [saga, id.join('/')];
}

const SELECTION = {
  instances: parameter.list('the instances, each as SAGA/ID'),
  saga: parameter.text('select all parked instances of this saga instead'),
  consumer: CONSUMER,
} as const;
type Selected = Run<parameter.InputOf<typeof SELECTION>>;

const clientOf = ({ desk, input }: Selected): Sagas =>
  sagasOf(desk, functionOf(possibleOrchestrators(desk), input.consumer));

/** A parked instance is still retried. It counts as unchanged while it is parked at the same steps. */
const versionOf = ({ state, steps }: SagaView): string =>
  [state, ...steps.flatMap(({ problem }, index) => (problem === undefined ? [] : index))].join('/');

/** `classOf` excludes a parked instance by returning a class other than `parked`. */
async function* candidates(
  run: Selected,
  classOf = (_found: SagaView): string => 'parked',
): AsyncGenerator<Candidate> {
  const { instances, saga } = run.input;
  if ((instances.length === 0) === (saga === undefined))
    throw refusedAs('The selection', 'missing or ambiguous', 'either instances or a saga');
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
    return changed('the instance has changed since the dry run');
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
  return found === undefined || found.isEnded
    ? changed('the instance finished before the request arrived')
    : undefined;
}

function outcomeOf(answer: string) {
  const note = `the orchestrator returned ${answer}`;
  if (['retried', 'settled', 'cancelling', 'asked'].includes(answer)) return { ...DONE, note };
  return answer === 'failed' || answer === 'notOpen' ? failed(note) : changed(note);
}

/** Throws ConfigError `INVALID_OPTION`. The message goes into the audit log, so it never quotes the reply. */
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
    throw refusedAs('reply', `not valid JSON (line ${error.line}: ${problem})`, 'JSON in UTF-8 or UTF-16');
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
const NOT_PARKED = { 'not-parked': 'The instance is not parked.' } as const;

/** Counting reads whole instances. */
const MAX_COUNTED = 10;

export const sagaWatches = (desk: Desk): readonly Watch[] =>
  possibleOrchestrators(desk).map((described) => ({
    subject: `the sagas of ${described.consumer}`,
    link: link(`${described.consumer}: saga instances are parked.`, 'sagas list', {
      consumer: described.consumer,
    }),
    async holds() {
      const { sagas: parked } = await sagasOf(desk, described).list({ parked: true, pageSize: MAX_COUNTED });
      if (parked.length === 1) return `${described.consumer}: 1 saga instance is parked.`;
      const count = `${parked.length}${parked.length === MAX_COUNTED ? ' or more' : ''}`;
      return parked.length > 0 && `${described.consumer}: ${count} saga instances are parked.`;
    },
  }));

/** Counts up to `max`, and reads at most `max` instances per orchestrator. */
export async function countParkedSagas(desk: Desk, max: number): Promise<number> {
  const pages = await Promise.all(
    possibleOrchestrators(desk).map((one) => sagasOf(desk, one).list({ parked: true, pageSize: max })),
  );
  return Math.min(max, pages.flatMap((page) => page.sagas).length);
}

export const SAGA_KINDS: readonly Kind[] = [
  kind({
    ...OF_SAGAS,
    name: 'sagas retry',
    title: 'Retry parked sagas',
    summary: 'Resends the unanswered commands of parked instances immediately.',
    classes: {
      parked:
        'Its commands are resent. The plan does not wait for the replies, so the instance may park again.',
      ...NOT_PARKED,
    },
    act: (run, item) => ask(run, item, (client, ...call) => client.retry(...call)),
  }),
  kind({
    ...OF_SAGAS,
    name: 'sagas cancel',
    title: 'Cancel parked sagas',
    summary: 'Stops parked instances and undoes their completed steps.',
    classes: { parked: 'The instance is compensated, unless its pivot step has succeeded.', ...NOT_PARKED },
    act: (run, item) => ask(run, item, (client, ...call) => client.cancel(...call)),
  }),
  kind({
    ...OF_SAGAS,
    name: 'sagas settle',
    title: 'Settle a step',
    summary: 'Records the outcome of a step whose participant will never reply.',
    role: 'editor',
    parameters: {
      step: parameter.required(parameter.text('the step name')),
      outcome: parameter.required(parameter.choice('the outcome to record', ['done', 'refused', 'undone'])),
      // Reports and the audit show bytes as a hash.
      reply: parameter.bytes(
        'with the outcome done: the JSON reply that the participant would have sent',
        262_144,
      ),
      ...SELECTION,
    },
    classes: {
      parked: 'The instance continues as if the participant had sent this outcome.',
      'not-open': 'The step is not waiting for this outcome.',
      'parked-elsewhere':
        'The step has no problem, and its participant may still reply. To settle it anyway, name the instance.',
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
        reason: `Desk plan ${run.plan}`,
      };
      return ask(run, item, (client, saga, id, call) =>
        client.settle(saga, id, run.input.step, { ...call, ...options }),
      );
    },
  }),
];
