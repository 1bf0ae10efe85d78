/** Bundles the script that the Terraform modules run, so that `terraform apply` needs Node but no `node_modules`. */
import { dirname } from 'node:path';
import { programPath } from '../assets.ts';

export const TERRAFORM_STEP_FILE = 'terraform-step.cjs';

export async function bundleTerraformStep(): Promise<Uint8Array> {
  const { build } = await import('esbuild');
  const step = programPath('terraformStep');
  const { outputFiles } = await build({
    stdin: {
      contents: `import { runStep } from ${JSON.stringify(step)};\nrunStep().then((code) => (process.exitCode = code));`,
      resolveDir: dirname(step),
    },
    absWorkingDir: dirname(step),
    write: false,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node22',
    // Also removes the paths of this machine.
    minify: true,
    logLevel: 'silent',
  });
  return Buffer.concat(outputFiles.map(({ contents }) => contents));
}
