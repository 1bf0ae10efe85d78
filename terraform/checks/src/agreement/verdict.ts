/**
 * Compares the errors and warnings that the loader, Terraform, the deploy script and the running code report for one
 * config file.
 */
import { isDeepStrictEqual } from 'node:util';

/** The result of one validator, such as Terraform. The file is accepted if there are no errors. */
export type Verdict = Readonly<{ errors: readonly string[]; warnings: readonly string[] }>;

export type Verdicts = Readonly<
  Record<'loader' | 'terraform' | 'code', Verdict> & { script: Verdict | undefined }
>;

/**
 * Matches a conflict from `checkTimeouts`. A function only logs such a conflict, so Terraform and the script must
 * accept the file.
 */
const TIMEOUT_CONFLICT = /^\w+: [A-Z_]+: /;

/**
 * Matches loader errors that do not keep the code from starting. A function ignores the variables of other kinds, and
 * cannot check its platform's limits or a downstream subscriber.
 */
const HARMLESS_AT_STARTUP = /^functions\.\w+\.(env\.|maxInstances)|^[A-Z_]+ of |would lose the order/;

const accepts = ({ errors }: Verdict): boolean => errors.length === 0;

/**
 * Normalizes warnings for comparison, because the guarantee module writes `sequence_key` and the script writes
 * `SELECT_SEQUENCE_KEY`.
 */
const linesOf = (warnings: readonly string[]): string[] =>
  warnings
    .flatMap((text) => text.trim().split('\n'))
    .map((line) => line.toLowerCase().replaceAll(/[_.]/g, ''))
    .toSorted();

/** Returns one line for each validator whose result differs from the loader's. */
export function disagreements(text: string, { loader, ...routes }: Verdicts): string[] {
  const hasSubscriber = text.includes('"topic":');
  return Object.entries(routes).flatMap(([route, verdict]) => {
    if (verdict === undefined) return [];
    if (!accepts(verdict)) return accepts(loader) ? `${route} rejects it: ${verdict.errors.join(' ')}` : [];
    if (accepts(loader)) {
      // A running function has no information about its upstream function.
      const isVisible = (line: string): boolean =>
        route !== 'code' || hasSubscriber || !line.startsWith('Behind ');
      const [found, expected] = [linesOf(verdict.warnings), linesOf(loader.warnings.filter(isVisible))];
      // The script names a whole policy by one of its variables, so only the text after the key is compared.
      const reasons = (lines: readonly string[]) =>
        lines.map((line) => line.replace(/\w+ of /, '')).toSorted();
      const isSame = isDeepStrictEqual(reasons(found), reasons(expected));
      return isSame ? [] : `${route} warns ${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`;
    }
    const unexcused = loader.errors.filter(
      (error) => !TIMEOUT_CONFLICT.test(error) && !(route === 'code' && HARMLESS_AT_STARTUP.test(error)),
    );
    // For compatibility, Terraform and the script only warn about some values that the loader rejects. The code must
    // start with such a value.
    const isTolerated = route !== 'code' && verdict.warnings.length > 0 && accepts(routes.code);
    return unexcused.length === 0 || isTolerated
      ? []
      : `${route} accepts it, but the loader says: ${unexcused[0]}`;
  });
}
