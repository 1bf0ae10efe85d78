/**
 * Sums doubles with a single final rounding, so the result does not depend on their order. The running sum is a list of
 * non-overlapping doubles, smallest first. See Shewchuk, Adaptive Precision Floating-Point Arithmetic and Fast Robust
 * Geometric Predicates (1997).
 */

/** Scaling down by this factor prevents intermediate overflow for up to 2^64 values. */
const SCALE = 2 ** 64;

/** Follows IEEE 754 for infinities and NaN. The sum starts at zero, so it is never -0. */
export function exactSum(values: readonly number[]): number {
  const sum = rounded(values);
  // A non-finite sum of finite values may be an intermediate overflow. Scaling avoids it without a visible loss of
  // precision.
  if (Number.isFinite(sum)) return 0 + sum;
  if (values.every(Number.isFinite)) return rounded(values.map((value) => value / SCALE)) * SCALE;
  return values.filter((value) => !Number.isFinite(value)).reduce((total, value) => total + value, 0);
}

/** Splits an integer into doubles whose exact sum is that integer. */
export function doublesOf(integer: bigint): readonly number[] {
  const parts: number[] = [];
  for (let rest = integer; rest !== 0n; ) {
    const part = Number(rest);
    parts.push(part);
    rest -= BigInt(part);
  }
  return parts;
}

function rounded(values: readonly number[]): number {
  const parts: number[] = [];
  for (const value of values) {
    let high = value;
    let count = 0;
    for (const part of parts) {
      const [large, small] = Math.abs(high) < Math.abs(part) ? [part, high] : [high, part];
      high = large + small;
      const low = small - (high - large);
      if (low !== 0) parts[count++] = low;
    }
    parts.length = count;
    parts.push(high);
  }
  return roundedOf(parts);
}

/**
 * Adds the parts from the largest down until an addition is inexact. That decides the result, except for an exact tie.
 */
function roundedOf(parts: readonly number[]): number {
  let index = parts.length - 1;
  let high = parts[index] ?? 0;
  let low = 0;
  while (index > 0 && low === 0) {
    index -= 1;
    const before = high;
    const part = parts[index] ?? 0;
    high = before + part;
    low = part - (high - before);
  }
  // For a tie between two doubles, the sign of the next smaller part decides the direction.
  const below = parts[index - 1] ?? 0;
  if ((low < 0 && below < 0) || (low > 0 && below > 0)) {
    const twice = low * 2;
    const other = high + twice;
    if (other - high === twice) return other;
  }
  return high;
}
