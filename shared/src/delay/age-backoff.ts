/** Exponential backoff without a counter: a rescheduled message carries the time of its first publish. */
import type { Message } from '../core/message.ts';
import { originMsOf } from '../publish/origin.ts';

const MIN_BACKOFF_MS = 30_000;
const MAX_BACKOFF_MS = 600_000;

/** Milliseconds since the message was first published. */
export const ageOf = ({ attributes, publishTime }: Message, nowMs: number): number =>
  nowMs - (originMsOf(attributes) ?? publishTime.getTime());

/** A quarter of the message's age, from 30 seconds to `maxMs`. */
export const backoffByAge = (message: Message, nowMs: number, maxMs = MAX_BACKOFF_MS): `${number}ms` =>
  `${Math.min(Math.max(Math.round(ageOf(message, nowMs) / 4), MIN_BACKOFF_MS), maxMs)}ms`;
