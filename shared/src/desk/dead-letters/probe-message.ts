/**
 * The probe message cancels a schedule that does not exist, so no function forwards it. A function with schedules
 * records it in its ledger, and other functions dead-letter it. Desk stores such a dead letter as an expiring receipt,
 * which is not listed and triggers no alert.
 */
import { randomUUID } from 'node:crypto';
import { ATTRIBUTE } from '../../core/attributes.ts';
import type { Message, OutgoingMessage } from '../../core/message.ts';
import type { Desk } from '../core/desk.ts';
import { createIfAbsent } from '../core/stored-messages.ts';

const PROBE_KEY_PATTERN = /^desk-probe-[0-9a-f-]{36}$/;
const RECEIPT_RETENTION_MS = 86_400_000;

type ProbeReceipt = Readonly<{ reason: string }>;

export function newProbe(topic: string): Readonly<{ key: string; message: OutgoingMessage }> {
  const key = `desk-probe-${randomUUID()}`;
  const attributes = { [ATTRIBUTE.scheduleKey]: key, [ATTRIBUTE.cancel]: 'true' };
  return { key, message: { topic, data: new Uint8Array(), attributes } };
}

/** Undefined for any other message. One with data is never a probe, so the key cannot hide a real dead letter. */
export function probeKeyOf({ attributes, data }: Message): string | undefined {
  const key = attributes[ATTRIBUTE.scheduleKey] ?? '';
  return PROBE_KEY_PATTERN.test(key) && attributes[ATTRIBUTE.cancel] === 'true' && data.length === 0
    ? key
    : undefined;
}

export const storeProbeReceipt = (
  { records, clock }: Desk,
  key: string,
  { reason }: ProbeReceipt,
): Promise<void> =>
  createIfAbsent(records, {
    collection: 'plans',
    id: key,
    value: { reason },
    expiresAtMs: clock.now() + RECEIPT_RETENTION_MS,
  });

export const findProbeReceipt = async ({ records }: Desk, key: string): Promise<ProbeReceipt | undefined> =>
  (await records.get<ProbeReceipt>('plans', key))?.value;
