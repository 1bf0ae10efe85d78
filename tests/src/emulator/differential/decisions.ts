/**
 * The intentional differences from Google's emulators (Pub/Sub 0.8.20, Firestore 1.19.9), each with its reason. Each
 * rule is as narrow as possible, so that it hides no other difference.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Difference, Rules } from './compare.ts';
import type { FirestoreStep } from './firestore-programs.ts';
import type { PubsubStep } from './pubsub.ts';

/**
 * Whether the steps before the difference include a match for each predicate, in the given order. Only steps on the
 * same subscription count.
 */
function follows(
  { before, step }: Difference<PubsubStep>,
  ...tests: ((step: PubsubStep) => boolean)[]
): boolean {
  const own = before.filter((each) => 'sub' in each && 'sub' in step && each.sub === step.sub);
  return own.reduce((passed, each) => passed + Number(tests[passed]?.(each) ?? false), 0) === tests.length;
}

const does =
  (form: RegExp) =>
  (step: PubsubStep): boolean =>
    form.test(step.do);
const has =
  (option: 'ordered' | 'retains' | 'exactlyOnce') =>
  (step: PubsubStep): boolean =>
    step.do === 'subscribe' && step[option];

/** Whether the local server delivered every message that Google's did, and more. */
const deliversMore = ({ ours, google }: Difference<PubsubStep>): boolean =>
  Array.isArray(ours) &&
  Array.isArray(google) &&
  ours.length > google.length &&
  google.every((theirs: { n: number }) => ours.some(({ n }: { n: number }) => n === theirs.n));

const withoutAttempts = (messages: readonly object[]): object[] =>
  messages.map((message) => ({ ...message, deliveryAttempt: 0 }));

const differsOnlyInAttempts = ({ ours, google }: Difference<PubsubStep>): boolean =>
  Array.isArray(ours) &&
  Array.isArray(google) &&
  isDeepStrictEqual(withoutAttempts(ours), withoutAttempts(google));

export const PUBSUB_RULES: Rules<PubsubStep> = {
  isReadOnly: (step) => ['list', 'describe'].includes(step.do),
  decisions: [
    {
      what: 'does not seek an ordered subscription to a time',
      why: 'The service does: https://cloud.google.com/pubsub/docs/replay-overview',
      covers: ({ step, ours, google }) =>
        step.do.startsWith('seek') && ours === 'OK' && google === 'UNIMPLEMENTED',
    },
    {
      what: 'says ALREADY_EXISTS where a name is taken and what it refers to is missing too',
      why: 'pubsub.proto names both errors, and no order between them',
      covers: ({ step, ours, google }) =>
        ['subscribe', 'snapshot'].includes(step.do) && ours === 'NOT_FOUND' && google === 'ALREADY_EXISTS',
    },
    {
      what: 'lists no subscriptions of a missing topic instead of NOT_FOUND',
      why: 'https://cloud.google.com/pubsub/docs/reference/error-codes',
      covers: ({ step, ours, google }) =>
        step.do === 'list' && ours === 'NOT_FOUND' && isDeepStrictEqual(google, []),
    },
    {
      what: 'forgets what a seek has acknowledged, although the subscription retains acknowledged messages',
      why: 'pubsub.proto, SeekRequest.time: a seek marks messages, and those that are retained can be marked again',
      covers: (found) =>
        follows(found, has('retains'), does(/^seek(End|Snapshot)/), does(/^seekStart/)) &&
        deliversMore(found),
    },
    {
      what: 'holds messages of a key back, or leaves them leased, after a part of its batch was nacked',
      why: 'A nacked message is redelivered with all later ones of its key: https://cloud.google.com/pubsub/docs/ordering',
      covers: (found) =>
        follows(
          found,
          has('ordered'),
          (step) => (step.do === 'nack' || step.do === 'ack') && step.which !== 'all',
        ) &&
        follows(found, does(/^nack/)) &&
        (deliversMore(found) ||
          (follows(found, has('exactlyOnce')) && found.ours === 'INVALID_ARGUMENT' && found.google === 'OK')),
    },
    {
      what: 'counts an attempt for a second nack of a key, because it left the later messages leased',
      why: 'The first nack ends their leases too, so the second has outdated ack IDs: https://cloud.google.com/pubsub/docs/ordering',
      covers: (found) =>
        follows(found, has('ordered'), (step) => step.do === 'nack' && step.which !== 'all', does(/^nack/)) &&
        differsOnlyInAttempts(found),
    },
    {
      what: 'wants acks in order also of messages without a key, under exactly-once delivery with ordering',
      why: 'Messages with an empty key are not ordered: https://cloud.google.com/pubsub/docs/ordering',
      covers: (found) =>
        found.step.do === 'ack' &&
        found.ours === 'OK' &&
        found.google === 'INVALID_ARGUMENT' &&
        follows(found, (step) => has('ordered')(step) && has('exactlyOnce')(step)) &&
        found.before.some((step) => step.do === 'publish' && step.key === ''),
    },
    {
      what: 'redelivers a nacked message behind later ones of its key, and under exactly-once delivery wants acks in that order',
      why: 'Redeliveries keep the order of a key: https://cloud.google.com/pubsub/docs/ordering',
      covers: (found) =>
        found.step.do === 'ack' &&
        found.step.which !== 'all' &&
        found.ours === 'OK' &&
        found.google === 'INVALID_ARGUMENT' &&
        follows(
          found,
          (step) => has('ordered')(step) && has('exactlyOnce')(step),
          does(/^nack/),
          does(/^(pull|stream)/),
        ),
    },
    {
      what: 'streams messages of a key while another call holds earlier ones',
      why: 'One batch of a key is outstanding at a time: https://cloud.google.com/pubsub/docs/ordering',
      covers: (found) =>
        found.step.do === 'streamAndClose' &&
        follows(found, has('ordered'), does(/^(pull|stream)/)) &&
        deliversMore({ ...found, ours: found.google, google: found.ours }),
    },
    {
      what: 'leaves out messages of a snapshot when the subscription that seeks was deleted and created again',
      why: 'pubsub.proto, CreateSnapshotRequest.subscription: a snapshot retains all that is published to its topic after it',
      covers: (found) =>
        follows(found, does(/^snapshot/), does(/^unsubscribe/), does(/^subscribe/), does(/^seekSnapshot/)) &&
        deliversMore(found),
    },
    {
      what: 'replays a message from a snapshot of an ordered subscription if it was acknowledged before an earlier one',
      why: 'The service documents this for the messages of one key. The local server never redelivers acknowledged messages for ordering, which emulator/README.md lists as a difference',
      covers: (found) =>
        follows(
          found,
          has('ordered'),
          (step) => step.do === 'ack' && step.which === 'last',
          does(/^snapshot/),
          does(/^seekSnapshot/),
        ) && deliversMore({ ...found, ours: found.google, google: found.ours }),
    },
    {
      what: 'refuses a seek to a snapshot after its topic was deleted, or between ordered and unordered subscriptions',
      why: 'pubsub.proto, SeekRequest.snapshot, asks for the same topic and nothing else',
      covers: ({ before, step, ours, google }) =>
        step.do === 'seekSnapshot' &&
        ours === 'OK' &&
        google === 'FAILED_PRECONDITION' &&
        before.some((each) => each.do === 'deleteTopic' || has('ordered')(each)),
    },
  ],
};

const HOPELESS_ALTERNATIVE =
  /"op":"OR".*"op":"(?:NOT_EQUAL|\w+_THAN\w*)","value":\{"(?:nullValue|doubleValue":"NaN)/;

const namesIn = (answer: unknown): unknown => JSON.stringify(answer).match(/"name":"[^"]*"/g);

const doubleIn = (answer: unknown): number =>
  Number(/"doubleValue":([^}]*)/.exec(JSON.stringify(answer))?.[1]);

const REPEATED_ARRAY_FILTER = /(\{"fieldFilter":\{"field":\{[^}]*\},"op":"ARRAY_CONTAINS".*?\}\}\}),\1/;

export const FIRESTORE_RULES: Rules<FirestoreStep> = {
  isReadOnly: (step) => ['query', 'aggregate', 'list'].includes(step.do),
  decisions: [
    {
      what: 'ignores the mask of ListDocuments with show_missing',
      why: 'firestore.proto, ListDocumentsRequest.mask, makes no such exception',
      covers: ({ step, ours, google }) =>
        step.do === 'list' &&
        step.showMissing &&
        step.mask !== undefined &&
        isDeepStrictEqual(namesIn(ours), namesIn(google)),
    },
    {
      what: 'does not order by the field of an alternative that compares with null or NaN, and so can match nothing',
      why: 'query.proto, StructuredQuery.order_by, adds the field of every inequality',
      covers: ({ step, ours, google }) =>
        Array.isArray(ours) &&
        Array.isArray(google) &&
        'query' in step &&
        HOPELESS_ALTERNATIVE.test(JSON.stringify(step.query.where)),
    },
    {
      what: 'differs in the last bit of a sum or an average with an integer that no double holds',
      why: 'The local server adds exactly and rounds once; query.proto, Aggregation.Sum, leaves the rounding open',
      covers({ step, ours, google }) {
        const size = Math.abs(doubleIn(ours));
        const gap = Math.abs(doubleIn(ours) - doubleIn(google));
        return step.do === 'aggregate' && size > 2 ** 48 && gap > 0 && gap <= size * Number.EPSILON;
      },
    },
    {
      what: 'refuses two filters on array elements with FAILED_PRECONDITION',
      why: 'The documentation names no code, and google/rpc/code.proto has INVALID_ARGUMENT for what is wrong in any state',
      covers: ({ step, ours, google }) =>
        JSON.stringify(step).match(/ARRAY_CONTAINS/g)?.length === 2 &&
        ours === 'INVALID_ARGUMENT' &&
        google === 'FAILED_PRECONDITION',
    },
    {
      what: 'accepts two identical filters on array elements',
      why: 'A query may have one such filter per alternative: https://firebase.google.com/docs/firestore/query-data/queries',
      covers: ({ step, ours, google }) =>
        REPEATED_ARRAY_FILTER.test(JSON.stringify(step)) &&
        ours === 'INVALID_ARGUMENT' &&
        Array.isArray(google),
    },
    {
      what: 'says INVALID_ARGUMENT where a precondition contradicts an earlier write of its commit',
      why: 'firestore.proto has the writes executed in order, so the precondition fails with its own code',
      covers({ step, ours, google }) {
        const [first, second] =
          'writes' in step
            ? step.writes.map((write) => ('delete' in write ? write.delete : write.update.name))
            : [];
        const isRefused =
          (ours === 'NOT_FOUND' || ours === 'ALREADY_EXISTS') && google === 'INVALID_ARGUMENT';
        return isRefused && second !== undefined && first === second;
      },
    },
  ],
};
