/** Runs terraform, gcloud and the deployment script, and prints progress between their output. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { relative } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';

export const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** A path as the user would type it. */
export const shortPath = (path: string): string => relative(process.cwd(), path);

const INSTALL_HINTS: Readonly<Record<string, string>> = {
  terraform:
    'Install Terraform 1.9 or later: https://developer.hashicorp.com/terraform/install\nFor OpenTofu, put a link named terraform to tofu on the PATH. A shell alias does not work.',
  gcloud: 'Install it from https://cloud.google.com/sdk/docs/install',
  bash: 'Install bash 4.4 or later, or deploy with Terraform.',
};

type ToolOptions = Readonly<{
  env: NodeJS.ProcessEnv;
  cwd?: string;
  /** Shows the output as it arrives, instead of returning it. */
  visible?: boolean;
  /** Receives each line of the standard output as it arrives. */
  onLine?: (line: string) => void;
}>;

/** Returns the standard output. Throws with the tool's error output if it fails. */
export async function runTool(
  command: string,
  args: readonly string[],
  { visible = false, onLine, ...options }: ToolOptions,
): Promise<string> {
  const stdioMode = visible ? 'inherit' : 'pipe';
  const child = spawn(command, args, { ...options, stdio: ['ignore', stdioMode, stdioMode] });
  if (onLine !== undefined && child.stdout !== null) createInterface(child.stdout).on('line', onLine);
  // Keeps this process alive on Ctrl-C, so that Terraform can save its state. SIGINT is not forwarded, because the
  // terminal already sends it to Terraform and a second signal would abort it.
  const ignoreSigint = () => {};
  const forwardSigterm = () => child.kill('SIGTERM');
  process.on('SIGINT', ignoreSigint).on('SIGTERM', forwardSigterm);
  try {
    const [stdout, stderr] = await Promise.all([
      child.stdout === null || onLine !== undefined ? '' : text(child.stdout),
      child.stderr === null ? '' : text(child.stderr),
      once(child, 'close'),
    ]);
    if (child.exitCode === 0) return stdout;
    throw new Error(`${command} ${args[0]} failed.\n${stderr.trim()}`.trim());
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause;
    // `spawn` does not find an installed gcloud.cmd either, so advice to install it would mislead.
    if (process.platform === 'win32' && command !== 'terraform')
      throw new Error('On Windows, --with gcloud needs WSL. Run it there, or deploy with Terraform.', {
        cause,
      });
    throw new Error(`${command} is not on the PATH. ${INSTALL_HINTS[command] ?? ''}`, { cause });
  } finally {
    process.off('SIGINT', ignoreSigint).off('SIGTERM', forwardSigterm);
  }
}
