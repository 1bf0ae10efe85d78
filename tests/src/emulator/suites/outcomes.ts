/** Reads what a test runner printed: `go test -v`, `pytest -v`, or TAP, which mocha and node:test can write. */

export type Outcome = 'passed' | 'failed' | 'skipped';

/** The first that matches a line counts. A Go test that began has failed until a line says otherwise: it may have hung. */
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

/** By the names of the tests. A Go test with subtests is left out where one of them has the same outcome. */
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
