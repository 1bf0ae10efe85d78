/** Runs and records the steps of either route, including the last step, which deletes the project. */
import { once } from 'node:events';
import type { Deployment } from './deployment.ts';
import type { Google } from './google.ts';
import type { Result, Results } from './report.ts';
import type { ScratchProject } from './scratch-project.ts';

export type Run = Readonly<{
  google: Google;
  project: ScratchProject;
  deployment: Deployment;
  billingAccount: string;
  keep: boolean;
  signal: AbortSignal;
  print: (line: string) => void;
}>;

export const notRun = (title: string): Result => ({ title, status: 'not run', details: '' });

/**
 * The returned function runs a step, records its result and resolves to whether it passed. After an interruption, only
 * the step `remove` still runs.
 */
export function createStepRunner<Name extends string>(
  { signal, print }: Run,
  titles: Readonly<Record<Name, string>>,
  { steps }: Results,
): (name: Name, work: () => Promise<string>) => Promise<boolean> {
  const interrupted = once(signal, 'abort').then(() => Promise.reject(signal.reason as Error));
  interrupted.catch(() => {});

  return async (name, work) => {
    if (signal.aborted && name !== 'remove') return false;
    const [title, start] = [titles[name], performance.now()];
    print(`\n== ${title}`);
    const outcome = await (name === 'remove' ? work() : Promise.race([interrupted, work()])).then(
      (details) => ({ status: 'passed' as const, details }),
      (error: Error) => ({ status: 'FAILED' as const, details: error.message }),
    );
    print(`${outcome.status}: ${outcome.details}`);
    steps[steps.findIndex((step) => step.title === title)] = {
      title,
      ...outcome,
      seconds: (performance.now() - start) / 1_000,
    };
    return outcome.status === 'passed';
  };
}

export async function removeProject({ project, keep }: Run): Promise<string> {
  const command = `gcloud projects delete ${project.id}`;
  if (keep && project.mayExist) return `Kept because of --keep. It is billed until you run: ${command}`;
  try {
    return (await project.delete()) ? `Deleted ${project.id}.` : 'This run created no project.';
  } catch (cause) {
    throw new Error(
      `The project may still exist and be billed. Run: ${command}\n${(cause as Error).message}`,
      { cause },
    );
  }
}
