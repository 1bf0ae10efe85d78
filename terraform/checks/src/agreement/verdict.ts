/** Compares what the loader, Terraform, the deploy script and the running code make of one config file. */
import { isDeepStrictEqual } from 'node:util';

/** A route accepts the file if there are no errors. */
export type Verdict = Readonly<{ errors: readonly string[]; warnings: readonly string[] }>;

export type Verdicts = Readonly<
  Record<'loader' | 'terraform' | 'code', Verdict> & { script: Verdict | undefined }
>;

/** A conflict that `checkTimeouts` finds. A function only logs it, so Terraform and the script must deploy it. */
const TIMEOUT_CONFLICT = /^\w+: [A-Z_]+: /;

/**
 * The mistakes with which code still starts. A function ignores the variables of other kinds, and cannot see the limits
 * of its platform or the subscriber behind it.
 */
const HARMLESS_AT_STARTUP = /^functions\.\w+\.(env\.|maxInstances)|^[A-Z_]+ of |would lose the order/;

const accepts = ({ errors }: Verdict): boolean => errors.length === 0;

/** The guarantee module writes `sequence_key`, and the script writes `SELECT_SEQUENCE_KEY`. */
const linesOf = (warnings: readonly string[]): string[] =>
  warnings
    .flatMap((text) => text.trim().split('\n'))
    .map((line) => line.toLowerCase().replaceAll(/[_.]/g, ''))
    .toSorted();

/** Returns one line for each route that differs from the loader. */
export function disagreements(text: string, { loader, ...routes }: Verdicts): string[] {
  const hasSubscriber = text.includes('"topic":');
  return Object.entries(routes).flatMap(([route, verdict]) => {
    if (verdict === undefined) return [];
    if (!accepts(verdict)) return accepts(loader) ? `${route} rejects it: ${verdict.errors.join(' ')}` : [];
    if (accepts(loader)) {
      // A running function cannot see the function in front of it.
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
    // A route only warns about a value that it has always deployed, and the code must start with that value.
    const isTolerated = route !== 'code' && verdict.warnings.length > 0 && accepts(routes.code);
    return unexcused.length === 0 || isTolerated
      ? []
      : `${route} accepts it, but the loader says: ${unexcused[0]}`;
  });
}
