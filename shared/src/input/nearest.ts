/** Suggests the intended name for a misspelled one. */

/** Returns the known name with the smallest edit distance, or undefined if none is close. */
export function nearest(name: string, knownNames: readonly string[]): string | undefined {
  let nearestName: string | undefined;
  let bestDistance = Math.max(2, Math.floor(name.length / 2)) + 1;
  for (const candidate of knownNames) {
    const editDistance = levenshteinDistance(name.toLowerCase(), candidate.toLowerCase());
    if (editDistance < bestDistance) [nearestName, bestDistance] = [candidate, editDistance];
  }
  return nearestName;
}

/** https://en.wikipedia.org/wiki/Levenshtein_distance */
function levenshteinDistance(left: string, right: string): number {
  let previousRow = Array.from({ length: right.length + 1 }, (_, index) => index);
  for (const [row, letter] of Array.from(left).entries()) {
    const currentRow = [row + 1];
    for (const [column, otherLetter] of Array.from(right).entries()) {
      const substitutionCost = (previousRow[column] ?? 0) + (letter === otherLetter ? 0 : 1);
      currentRow.push(
        Math.min(substitutionCost, (previousRow[column + 1] ?? 0) + 1, (currentRow[column] ?? 0) + 1),
      );
    }
    previousRow = currentRow;
  }
  return previousRow[right.length] ?? 0;
}
