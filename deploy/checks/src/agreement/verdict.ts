/**
 * Compares the errors and warnings that the loader, Terraform, the deploy script and the running code report for one
 * config file.
 */
import { isDeepStrictEqual } from 'node:util';

/** The result of one validator, such as Terraform. The file is accepted if there are no errors. */
export type Verdict = Readonly<{
  errors: readonly string[];
  warnings: readonly string[];
}>;

export type Verdicts = Readonly<
  Record<'loader', Verdict> & Record<'terraform' | 'script' | 'code', Verdict | undefined>
>;

/**
 * Matches a timeout conflict reported by `checkTimeouts`. A running function only logs such a conflict, so the deploy
 * script must accept the config file.
 */
const TIMEOUT_CONFLICT = /^\w+: [A-Z_]+: /;

/** Matches the loader's request for an explicit choice. A program runs without it, and dead-letters the messages. */
const UNDECIDED_DELAYS = /^\S+ would dead-letter /;

/**
 * Matches loader errors that do not prevent a function from starting. A function ignores variables meant for other
 * kinds of function. It also cannot check its platform's limits, its subscription's settings or its neighbors in a chain.
 */
const HARMLESS_AT_STARTUP =
  /^functions\.\w+\.(env\.|maxInstances|memory|orderingKeys)|^orderingKeys of .*(to the kind|in a function)|^(republisher\.maxInstances|ingress) |^\w+\.\w+\.filter |^(filter|[A-Z_]+) of |can redeliver a message for that long|would lose the order|^Behind /;

const accepts = ({ errors }: Verdict): boolean => errors.length === 0;

/**
 * Normalizes warnings so that they can be compared. The validators spell a key differently: the guarantee module writes
 * `sequence_key`, and the deploy script writes `SELECT_SEQUENCE_KEY`.
 */
const linesOf = (warnings: readonly string[]): string[] =>
  warnings
    .flatMap((text) => text.trim().split('\n'))
    .map((line) =>
      line
        .replace(/^.*?:\d+: warning: /, '')
        .toLowerCase()
        .replaceAll(/[_.]/g, ''),
    )
    .toSorted();

/** Returns one line for each validator whose result differs from the loader's. */
export function disagreements(text: string, { loader, ...routes }: Verdicts): string[] {
  const hasSubscriber = text.includes('"topic":');
  return Object.entries(routes).flatMap(([route, verdict]) => {
    if (verdict === undefined) return [];
    if (!accepts(verdict)) return accepts(loader) ? `${route} rejects it: ${verdict.errors.join(' ')}` : [];
    if (accepts(loader)) {
      // Do not expect a running function to warn about its upstream function, because it has no information about it.
      const isVisible = (line: string): boolean =>
        route !== 'code' || hasSubscriber || !line.startsWith('Behind ');
      const [found, expected] = [linesOf(verdict.warnings), linesOf(loader.warnings.filter(isVisible))];
      // Compare the warnings without the key name. The deploy script names one of a policy's variables instead of the
      // policy itself.
      const reasons = (lines: readonly string[]) =>
        lines.map((line) => line.replace(/\w+ of /, '')).toSorted();
      const isSame = isDeepStrictEqual(reasons(found), reasons(expected));
      return isSame ? [] : `${route} warns ${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`;
    }
    const unexcused = loader.errors.filter(
      (error) =>
        !TIMEOUT_CONFLICT.test(error) &&
        !UNDECIDED_DELAYS.test(error) &&
        !(route === 'code' && HARMLESS_AT_STARTUP.test(error)),
    );
    // The deploy script accepts some values with a warning, although the loader rejects them. That is allowed only if
    // the running code also accepts the value. A subscriber only warns if its deployed options lose messages.
    const isTolerated =
      verdict.warnings.length > 0 &&
      (route === 'script'
        ? routes.code !== undefined && accepts(routes.code)
        : route === 'code' && hasSubscriber);
    return unexcused.length === 0 || isTolerated
      ? []
      : `${route} accepts it, but the loader says: ${unexcused[0]}`;
  });
}
