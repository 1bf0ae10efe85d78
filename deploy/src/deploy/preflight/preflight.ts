/**
 * Checks the project before either tool plans, and reports all problems at once. Only a certain failure is an error.
 * Anything else, including a check that cannot run, is a warning.
 */
import type { DeployTarget } from '../deployer.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { functionRegionChecks } from './function-region.ts';
import type { Problem } from './preflight-check.ts';
import { projectChecks } from './preflight-project.ts';
import { resourceChecks } from './preflight-resources.ts';

/** Returns the warnings. If there is an error, it throws with all errors and warnings. */
export async function runPreflight(
  client: GoogleProject,
  config: DeployTarget['config'],
): Promise<readonly string[]> {
  const google = client.forOptionalCalls();
  // Every resource of a missing project is missing too. Both tools report the real cause next.
  const project = await google.find('cloudresourcemanager', `projects/${google.id}`).catch(() => undefined);
  if (project === 'missing') return [];
  const checks = [...functionRegionChecks(config), ...resourceChecks(config), ...projectChecks(config)];
  const results = await Promise.all(
    checks.map(async ({ keys, subject, run }) => {
      const problem = await run(google).catch(
        (error: unknown): Problem => ({
          text: `cannot check ${subject}. ${(error as Error).message.replaceAll('\n', ' ')}`,
        }),
      );
      return problem === undefined ? [] : { ...problem, place: config.locate(keys) };
    }),
  );
  const problems = results.flat();
  const errors = problems.filter(({ isCertain }) => isCertain).map(({ place, text }) => `${place}: ${text}`);
  const warnings = problems
    .filter(({ isCertain, isReportedLater }) => !isCertain && (!isReportedLater || errors.length > 0))
    .map(({ place, text }) => `${place}: warning: ${text}`);
  if (errors.length > 0) throw new Error([...new Set([...errors, ...warnings])].join('\n'));
  return [...new Set(warnings)];
}
