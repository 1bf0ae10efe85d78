/**
 * Sums doubles with a single final rounding, so the result does not depend on their order. The running sum is a list of
 * non-overlapping doubles, smallest first. See Shewchuk, Adaptive Precision Floating-Point Arithmetic and Fast Robust
 * Geometric Predicates (1997).
 */

/** Scaling down by this factor prevents intermediate overflow for up to 2^64 values. */
const OVERFLOW_SCALE_FACTOR = 2 ** 64;

/** Follows IEEE 754 for infinities and NaN. The sum starts at zero, so it is never -0. */
export function exactSum(values: readonly number[]): number {
  const sum = sumExactly(values);
  // If the values are finite but their sum is not, an intermediate sum may have overflowed. Scaling the values down
  // avoids that without a visible loss of precision.
  if (Number.isFinite(sum)) return 0 + sum;
  if (values.every(Number.isFinite))
    return sumExactly(values.map((value) => value / OVERFLOW_SCALE_FACTOR)) * OVERFLOW_SCALE_FACTOR;
  return values.filter((value) => !Number.isFinite(value)).reduce((total, value) => total + value, 0);
}

/** Splits an integer into doubles whose exact sum is that integer. */
export function doublesOf(integer: bigint): readonly number[] {
  const parts: number[] = [];
  for (let remainder = integer; remainder !== 0n; ) {
    const part = Number(remainder);
    parts.push(part);
    remainder -= BigInt(part);
  }
  return parts;
}

function sumExactly(values: readonly number[]): number {
  const parts: number[] = [];
  for (const value of values) {
    let roundedSum = value;
    let partCount = 0;
    for (const part of parts) {
      const [largerTerm, smallerTerm] =
        Math.abs(roundedSum) < Math.abs(part) ? [part, roundedSum] : [roundedSum, part];
      roundedSum = largerTerm + smallerTerm;
      const roundingError = smallerTerm - (roundedSum - largerTerm);
      if (roundingError !== 0) parts[partCount++] = roundingError;
    }
    parts.length = partCount;
    parts.push(roundedSum);
  }
  return roundPartials(parts);
}

/**
 * Rounds the partial sums to one double. It adds them from largest to smallest until an addition has a rounding error.
 * That sum is the result, unless it was rounded from exactly halfway between two doubles.
 */
function roundPartials(parts: readonly number[]): number {
  let index = parts.length - 1;
  let roundedSum = parts[index] ?? 0;
  let roundingError = 0;
  while (index > 0 && roundingError === 0) {
    index -= 1;
    const previousSum = roundedSum;
    const part = parts[index] ?? 0;
    roundedSum = previousSum + part;
    roundingError = part - (roundedSum - previousSum);
  }
  // For a tie between two doubles, the sign of the next smaller part decides the direction.
  const nextSmallerPart = parts[index - 1] ?? 0;
  if ((roundingError < 0 && nextSmallerPart < 0) || (roundingError > 0 && nextSmallerPart > 0)) {
    const doubledError = roundingError * 2;
    const adjacentDouble = roundedSum + doubledError;
    if (adjacentDouble - roundedSum === doubledError) return adjacentDouble;
  }
  return roundedSum;
}
