/**
 * Combinations that would start, and then lose, block or reorder messages whatever the user intends. They stop a
 * deployment, but not its removal. Run `npm run generate` after a change.
 */
import type { Rule } from './evaluate.ts';
import { ORDERING_KINDS } from './key.ts';
import { CONSTANT_SELECTOR, TIMING_SELECTORS } from './rules.ts';

const STREAM_DELAY_REASON = 'because a message in a stream cannot be delayed';

/** The rules about one consumer's own options. Functions and subscribers also check them when they start. */
export const LOSS_RULES: readonly Rule[] = [
  {
    keys: ['debounce.key'],
    when: ['debounce.key!=latest.key'],
    reason:
      'differs from latest.key, so a burst can drop the newest version of a key. Use the same key for both',
  },
  {
    keys: ['select.sequenceKey'],
    when: TIMING_SELECTORS,
    unless: ['select.onMissing=continue'],
    reason: `makes every message a dead letter together with a selector for delay, deliverAt or scheduleKey, ${STREAM_DELAY_REASON}. Remove one of them`,
  },
  {
    keys: ['latest.version'],
    when: [`latest.version~${CONSTANT_SELECTOR}`],
    unless: ['latest.onTie=lastPublished'],
    reason:
      'is a constant, so every message after the first of a key is a dead letter. Set latest.onTie to lastPublished',
  },
];

export const ORDERING_FUNCTION = ORDERING_KINDS.map((kind) => `kind=${kind}`);
export const UPSTREAM_ORDERING = ORDERING_FUNCTION.map((condition) => `upstream.${condition}`);
const UPSTREAM_SKIPS = ['upstream.env.ORDER_ON_GAP=skip', 'upstream.env.ORDER_ON_POISON=skip'];
const SKIPS_GAPS = 'env.ORDER_ON_GAP=skip';

/** Matches a consumer that puts all the streams of an ordering function under one key. */
export const MERGED_STREAMS = {
  keys: ['select.sequenceKey'],
  when: UPSTREAM_ORDERING,
  all: [`select.sequenceKey~${CONSTANT_SELECTOR}`],
  unless: [`upstream.select.sequenceKey~${CONSTANT_SELECTOR}`],
} as const;

/** The function removes a message from a stream, so the consumer waits for its number. */
const GAP_RULES: readonly Rule[] = [
  {
    keys: ['inOrder'],
    when: ['upstream.debounce', 'upstream.latest'],
    reason:
      'waits forever for the sequence number of a message that the function drops. Use latest instead of inOrder',
  },
  {
    keys: ['from'],
    when: ORDERING_FUNCTION,
    all: ['upstream.latest'],
    reason:
      'has streams that wait forever for the number of a version that the function drops. Read its output with latest or orderingKeys instead',
  },
  {
    keys: ['from'],
    // A pipeline also serves messages without a number.
    all: ['kind=fifo', 'upstream.debounce'],
    unless: [SKIPS_GAPS],
    reason:
      'has streams that wait forever for the number of a message that the function drops. Put fifo in front of debounce',
  },
  {
    keys: ['inOrder'],
    when: ['upstream.kind=dedup'],
    // A pipeline cannot have a filter, so a dedup function with one has no substitute.
    unless: ['upstream.filter', 'upstream.latest'],
    reason:
      "waits forever if the function drops a duplicate that has its own sequence number. Read the function's source topic with once and inOrder",
  },
  {
    keys: ['from'],
    when: ORDERING_FUNCTION,
    all: ['upstream.kind=dedup'],
    unless: ['upstream.filter', 'upstream.latest'],
    reason:
      'has streams that wait forever if the function drops a duplicate that has its own sequence number. Use one pipeline function instead of the two',
  },
  {
    keys: ['select.sequence'],
    when: ['upstream.select.scheduleKey'],
    unless: [SKIPS_GAPS],
    reason:
      'makes a stream wait forever for a schedule that the function replaces. Use latest instead of sequence numbers',
  },
  {
    keys: ['inOrder', 'from'],
    // Desk's retry closes the gap, unless the function's own stream has passed the message.
    when: ['upstream.expire.onExpired=ack', ...UPSTREAM_ORDERING],
    all: ['upstream.expire', 'kind~^(subscriber|fifo)$'],
    unless: [SKIPS_GAPS],
    reason:
      'makes a stream wait forever for a message that expires in the function. Move expire to the last consumer',
  },
  {
    keys: ['inOrder'],
    when: UPSTREAM_SKIPS,
    reason:
      "waits forever for a sequence number that the function skips. Use orderingKeys with once, or read the function's source topic",
  },
  {
    keys: ['from'],
    when: UPSTREAM_SKIPS,
    all: ['kind~^(fifo|pipeline)$'],
    unless: [SKIPS_GAPS],
    reason:
      'has streams that wait forever for a sequence number that the function skips. Set ORDER_ON_GAP to skip here too',
  },
];

/** The rules about a consumer behind a function. A running program cannot check them, because it does not know that function. */
export const CHAIN_LOSS_RULES: readonly Rule[] = [
  ...GAP_RULES,
  {
    keys: ['select.sequenceKey'],
    when: TIMING_SELECTORS.map((path) => `upstream.${path}`),
    unless: ['select.sequence', 'select.onMissing=continue', 'upstream.select.onMissing=continue'],
    reason: `needs a sequence attribute, which the function dead-letters ${STREAM_DELAY_REASON}. Add select.sequence`,
  },
  {
    keys: TIMING_SELECTORS,
    when: ['upstream.kind=fifo', 'upstream.select.sequence', 'upstream.select.sequenceKey'],
    unless: ['select.onMissing=continue'],
    reason: `makes every numbered message a dead letter, ${STREAM_DELAY_REASON}. Delay the messages in front of the function`,
  },
  {
    ...MERGED_STREAMS,
    unless: [...MERGED_STREAMS.unless, 'select.sequence'],
    reason: "merges the function's streams, whose numbers collide. Use the same key in both",
  },
  {
    keys: ['debounce'],
    when: UPSTREAM_ORDERING,
    all: ['upstream.expire'],
    // An acknowledged message is never retried.
    unless: ['latest', 'upstream.expire.onExpired=ack'],
    reason:
      'can drop a message that expires in the function, because Desk retries it without its sequence number. Move expire to the last consumer',
  },
  {
    keys: ['latest'],
    when: ['upstream.debounce'],
    reason:
      "can miss the newest version, because the function's debounce does not compare versions. Give one subscriber both debounce and latest",
  },
  {
    keys: ['debounce'],
    when: ['upstream.latest'],
    unless: ['latest'],
    reason:
      "can end on an older version, because it does not see the function's versions. Give one subscriber both debounce and latest",
  },
  {
    keys: ['topic'],
    when: ['upstream.latest'],
    // `debounce` and `inOrder` have their own rules.
    unless: ['latest', 'orderingKeys', 'debounce', 'inOrder'],
    reason:
      "can deliver an older version last, because Pub/Sub can reorder the function's messages. Give the subscriber latest or orderingKeys",
  },
  {
    keys: ['orderingKeys'],
    when: ['upstream.kind=dedup'],
    // Newest wins forwards the versions of a key one at a time.
    unless: ['upstream.latest', 'upstream.orderingKeys'],
    reason:
      "cannot keep the publisher's order, because the function forwards messages in any order. Give the function orderingKeys too, or read its source topic",
  },
];
