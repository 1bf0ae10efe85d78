/** Runs the `sagas` commands and formats their output. */
import { PermanentError } from '../core/errors.ts';
import type { SettledOutcome } from '../sagas/operations.ts';
import type { CallAnswer, SagaListOptions, Sagas } from '../sagas/sagas.ts';
import { describeUnanswered, type SagaStepView, type SagaView, stepNote } from '../sagas/view.ts';
import { formatColumns, type CommandOutput, escapeForTerminal } from './usage.ts';

type SagaCall = Readonly<{ saga: string; id: string; call?: string }>;

export type SagasCommand =
  | Readonly<{ kind: 'list'; options: SagaListOptions }>
  | Readonly<{ kind: 'inspect'; saga: string; id: string }>
  | (SagaCall & Readonly<{ kind: 'cancel' | 'retry' }>)
  | (SagaCall &
      Readonly<{ kind: 'settle'; step: string; outcome: SettledOutcome; reason: string; reply?: unknown }>);

/** Rejects with `SAGA_INSTANCE_UNKNOWN` if the instance does not exist. */
export async function runSagas(sagas: Sagas, command: SagasCommand): Promise<CommandOutput> {
  switch (command.kind) {
    case 'list': {
      const sagaPage = await sagas.list(command.options);
      const nextPageLines =
        sagaPage.nextPageToken === undefined ? [] : [`more: --page ${sagaPage.nextPageToken}`];
      return { object: sagaPage, lines: [...formatSagaTable(sagaPage.sagas), ...nextPageLines] };
    }
    case 'inspect': {
      const { saga, id } = command;
      const view = await sagas.inspect(saga, id);
      if (view === undefined) throw unknownInstanceError(saga, id);
      return { object: view, lines: detailLines(view) };
    }
    case 'cancel':
    case 'retry': {
      const { kind, saga, id, call } = command;
      return formatCallResult(saga, id, await sagas[kind](saga, id, call === undefined ? {} : { call }));
    }
    case 'settle': {
      const { kind: _kind, saga, id, step, ...options } = command;
      return formatCallResult(saga, id, await sagas.settle(saga, id, step, options));
    }
  }
}

const CALL_RESULT_TEXTS: Readonly<Record<CallAnswer['answer'], string>> = {
  cancelling: 'the completed steps will be undone',
  asked: 'the pivot step is in progress, and its outcome decides. Use "sagas inspect" to see the result.',
  tooLate: 'the saga can no longer be cancelled and will complete',
  retried: 'every open command was sent again',
  settled: 'the outcome was recorded, and the saga continues',
  notParked: 'nothing changed, because the instance is not parked',
  notOpen: 'nothing changed, because the step is not waiting for this outcome',
  failed: 'a callback in the saga definition threw an error, so the instance is parked',
  ended: 'nothing changed, because the instance had already finished',
  unknown: 'nothing changed, because the instance does not exist',
};

function formatCallResult(saga: string, id: string, { answer, call }: CallAnswer): CommandOutput {
  if (answer === 'unknown') throw unknownInstanceError(saga, id);
  return {
    object: { saga, id, answer, call },
    lines: [`${answer}: ${CALL_RESULT_TEXTS[answer]} (--call ${call})`],
  };
}

const unknownInstanceError = (saga: string, id: string): PermanentError =>
  new PermanentError(
    'SAGA_INSTANCE_UNKNOWN',
    `This consumer has no instance ${escapeForTerminal(id)} of ${escapeForTerminal(saga)}. Use an instance from "sagas list".`,
  );

function formatSagaTable(sagas: readonly SagaView[]): readonly string[] {
  if (sagas.length === 0) return ['no sagas'];
  const rows = sagas.map((view) => [
    escapeForTerminal(view.saga),
    escapeForTerminal(view.id),
    String(view.version),
    view.isParked ? `${view.state}, parked` : view.state,
    view.startedAt.toISOString(),
    escapeForTerminal(view.problems[0] ?? view.reason ?? (view.isLate ? 'late' : '')),
  ]);
  return formatColumns([['SAGA', 'ID', 'VERSION', 'STATE', 'STARTED', ''], ...rows]);
}

function detailLines(view: SagaView): readonly string[] {
  const { deadlineAt, wakeAt, reason, problems, history } = view;
  const fields: readonly (readonly [string, string | undefined])[] = [
    ['saga', `${escapeForTerminal(view.saga)}, version ${view.version}`],
    ['id', escapeForTerminal(view.id)],
    ['state', view.isLate ? `${view.state}, late` : view.state],
    ['reason', reason && escapeForTerminal(reason)],
    ['parked', view.isParked ? problems.map(escapeForTerminal).join('; ') : undefined],
    ['started', view.startedAt.toISOString()],
    ['changed', view.changedAt.toISOString()],
    ['deadline', deadlineAt?.toISOString()],
    ['due', wakeAt?.toISOString()],
    ['data', escapeForTerminal(JSON.stringify(view.data) ?? '')],
  ];
  return [
    ...fields.flatMap(([name, value]) => (value === undefined ? [] : [`${name.padEnd(10)}${value}`])),
    '',
    ...formatColumns([
      ['STEP', 'KIND', 'STATUS', 'ATTEMPT', 'SENT', ''],
      ...view.steps.map((step) => stepRow(step, step.problem ?? stepNote(view, step) ?? '')),
    ]),
    ...describeUnanswered(view),
    '',
    ...history.map(({ atMs, event, answer }) =>
      [new Date(atMs).toISOString(), escapeForTerminal(event), answer]
        .filter((text) => text !== undefined)
        .join('  '),
    ),
  ];
}

const stepRow = ({ name, kind, status, attempt, sentAt }: SagaStepView, note: string): readonly string[] => [
  name,
  kind,
  status,
  String(attempt),
  sentAt?.toISOString() ?? '',
  escapeForTerminal(note),
];
