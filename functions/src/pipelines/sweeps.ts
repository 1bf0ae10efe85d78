/** The payload sweep of a function that has a payload store. */
import type { Ports } from '../clients/index.ts';
import type { Sweeps } from '../http/sweeping.ts';

export const payloadSweep = ({ payloads }: Pick<Ports, 'payloads'>): Sweeps =>
  payloads === undefined ? {} : { payloads: payloads.sweep };
