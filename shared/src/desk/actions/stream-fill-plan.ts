/** The plan that sends an operator's message in place of a stream's lost one. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { describedOptionError, textOf } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { CONSUMER_PARAMETER } from '../core/consumers.ts';
import { notPossibleError } from '../core/desk.ts';
import * as parameter from '../../core/parameters.ts';
import { changedResult, definePlanKind, type PlanRun } from '../plans/kind.ts';
import { predictResend, type ResendReceipt, resendMessage, confirmResend } from '../dead-letters/resend.ts';
import { withIdentityAttributes } from '../dead-letters/resend-message.ts';
import { readGapWarnings } from './gap-warnings.ts';
import { inspectOutboxRange } from './stream-outbox.ts';
import { openStream, STREAM_PLAN_DEFAULTS } from './stream-plans.ts';
import { createUnpublishedRowCheck } from './unpublished-rows.ts';

const FILL_PARAMETERS = {
  key: parameter.required(parameter.text('the sequenceKey of the stream')),
  consumer: CONSUMER_PARAMETER,
  number: parameter.required(parameter.integer('the missing number', 0)),
  // The data is stored in the plan's own record.
  data: { ...parameter.bytes('the data of the message', 262_144), placeholder: 'FILE' },
  set: parameter.list('more attributes, as NAME=VALUE'),
} as const;

/** The message to fill in, or why the stream must not get it. */
async function buildFillMessage(
  run: PlanRun<parameter.InputOf<typeof FILL_PARAMETERS>>,
  addRemark?: (text: string) => void,
) {
  const { key, number, data = Buffer.alloc(0), set } = run.input;
  if (data.length + set.length === 0) throw describedOptionError('The message', 'empty', 'data, set or both');
  const { described: receiver, inspect } = openStream(run, key);
  const { returnTopic: topic, consumer } = receiver;
  if (topic === undefined) return `the description has no return topic for ${consumer}`;
  const stream = await inspect();
  if (stream?.gap === undefined || number < stream.gap.from || number > stream.gap.to)
    return `the stream is not waiting for number ${number}`;
  if (addRemark) (await readGapWarnings(run.desk, receiver, addRemark))(key);
  const range = { from: number, to: number };
  // A fill must also work without access to Postgres.
  const rows = await inspectOutboxRange(run.desk, receiver, stream, range).catch((error: unknown) => {
    addRemark?.(`An outbox may have the original, but cannot be read: ${textOf(error)}`);
    return undefined;
  });
  if (rows?.skipped.length === 0) return `the outbox has the original message ${number}: use streams repair`;
  const unpublished = await createUnpublishedRowCheck(run.desk, receiver)(stream, range);
  if (unpublished !== undefined) return unpublished;
  const sequenceAttributes = { [ATTRIBUTE.sequenceKey]: key, [ATTRIBUTE.sequence]: String(number) };
  const attributes = { ...parameter.parseAttributes('set', set), ...sequenceAttributes };
  const draftMessage: Message = {
    id: run.plan,
    data,
    attributes,
    publishTime: new Date(run.desk.clock.now()),
  };
  const message = withIdentityAttributes(draftMessage, `plan/${run.plan}`);
  const prediction = await predictResend(run.desk, receiver, message);
  return prediction.class === 'runs'
    ? { message, topic, consumer, receiver }
    : (prediction.note ?? `it is ${prediction.class}`);
}

export const fillPlanKind = definePlanKind<typeof FILL_PARAMETERS, ResendReceipt>({
  ...STREAM_PLAN_DEFAULTS,
  name: 'streams fill',
  title: 'Fill in a missing number',
  warning: 'This cannot be undone.',
  summary: 'Sends a message that you write in place of a lost one.',
  role: 'editor',
  operand: 'key',
  parameters: FILL_PARAMETERS,
  ignoresLiveTraffic: true,
  classes: {
    filled:
      'Only this consumer receives your message. If the original arrives later and differs, it becomes a dead letter.',
  },
  async *candidates(run, addRemark) {
    const messageOrRejection = await buildFillMessage(run, addRemark);
    if (typeof messageOrRejection === 'string') throw notPossibleError(messageOrRejection);
    yield {
      id: run.input.key,
      version: '',
      class: 'filled',
      isIncluded: true,
      note: `number ${run.input.number}`,
    };
  },
  async act(run) {
    const messageOrRejection = await buildFillMessage(run);
    return typeof messageOrRejection === 'string'
      ? changedResult(messageOrRejection)
      : resendMessage(run.desk, messageOrRejection, messageOrRejection.message);
  },
  confirm: ({ desk }, _, sentItem) => confirmResend(desk, sentItem),
});
