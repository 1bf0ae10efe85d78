/** fast-check generators for network faults. */
import fc from 'fast-check';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';

const milliseconds = fc.integer({ min: 0, max: 32_000 });

/**
 * Generates the fault of one request: none (`undefined`), one of the `lost` faults, a slow request or a late request.
 * `weights` sets how often "none" and `lost` are chosen. Slow and late requests each have weight 1.
 */
export const drawnFaults = (
  weights: Readonly<{ none: number; lost: number }>,
  lost: readonly NetworkFault[],
  late: 'delayed' | 'late copy',
): fc.Arbitrary<NetworkFault | undefined> =>
  fc.oneof(
    { weight: weights.none, arbitrary: fc.constant(undefined) },
    { weight: weights.lost, arbitrary: fc.constantFrom(...lost) },
    { weight: 1, arbitrary: milliseconds.map((beforeMs): NetworkFault => ({ kind: 'none', beforeMs })) },
    { weight: 1, arbitrary: milliseconds.map((byMs): NetworkFault => ({ kind: late, byMs })) },
  );
