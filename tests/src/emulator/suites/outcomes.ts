/** Parses the output of `go test -v` and `pytest -v`, and TAP output from mocha or node:test. */

export type Outcome = 'passed' | 'failed' | 'skipped';

/**
 * Maps output lines to test outcomes. The first matching pattern wins. A Go test counts as failed from its start until
 * a later line gives its result, so a test that hangs is a failure.
 */
const LINES: readonly (readonly [RegExp, Outcome])[] = [
  [/^=== RUN +(\S+)/, 'failed'],
  [/^ *--- PASS: (\S+)/, 'passed'],
  [/^ *--- SKIP: (\S+)/, 'skipped'],
  [/^\S+\.py::(.+?) PASSED/, 'passed'],
  [/^\S+\.py::(.+?) (?:SKIPPED|XFAIL)/, 'skipped'],
  [/^\S+\.py::(.+?) (?:FAILED|ERROR)/, 'failed'],
  [/^ok \d+ (?:- )?(.+?) # SKIP/, 'skipped'],
  [/^ok \d+ (?:- )?(.+)/, 'passed'],
  [/^not ok \d+ (?:- )?(.+)/, 'failed'],
];

/** watermill runs each test within a subtest that has a random name. */
const RUN_ID = /\/[0-9a-f-]{36}/;

/** Returns the results by test name. A Go parent test is omitted if one of its subtests has the same result. */
export function outcomesIn(output: string): ReadonlyMap<string, Outcome> {
  const found = new Map<string, Outcome>();
  for (const line of output.split('\n')) {
    const [form, outcome] = LINES.find(([each]) => each.test(line)) ?? [];
    const name = form?.exec(line)?.[1]?.replace(RUN_ID, '');
    if (name !== undefined && outcome !== undefined) found.set(name, outcome);
  }
  const all = [...found];
  return new Map(
    all.filter(
      ([name, own]) => !all.some(([other, outcome]) => other.startsWith(`${name}/`) && outcome === own),
    ),
  );
}
