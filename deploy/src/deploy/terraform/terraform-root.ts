/** Runs Terraform on a root module in the working folder. */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../../../shared/src/input/index.ts';
import type { Plan } from '../plan/plan.ts';
import { ApplyProgressReporter } from './terraform-progress.ts';
import {
  checkBackend,
  localBackend,
  parseState,
  type StateLocation,
  type StateResource,
} from '../plan/terraform-state.ts';
import { print, runTool, shortPath } from '../run-tool.ts';

/**
 * The number of concurrent Terraform operations. The default of ten is too slow, because a database has 49 field
 * settings that take minutes each.
 */
const APPLY_PARALLELISM = 64;

/** `terraform apply` failed. Its state is saved, so the run can continue with a new plan. */
export class ApplyError extends Error {
  /** The errors that Terraform reported. */
  readonly errors: readonly string[];

  constructor(message: string, errors: readonly string[]) {
    super(message);
    this.errors = errors;
  }
}

export class TerraformRoot {
  readonly folder: string;
  /** The file with the text of the last plan. */
  readonly details: string;
  readonly state: StateLocation;
  // The file name is unique, so that a concurrent run cannot overwrite the plan after it is checked and before it is
  // applied.
  readonly #planFile = `plan-${randomUUID()}.out`;
  readonly #env: NodeJS.ProcessEnv = {
    ...process.env,
    CHECKPOINT_DISABLE: '1',
    TF_IN_AUTOMATION: '1',
    TF_INPUT: '0',
    TF_DATA_DIR: undefined,
    // Forces Terraform's default workspace. Any other workspace would store its local state in the working folder,
    // which users may delete.
    TF_WORKSPACE: undefined,
  };

  constructor(folder: string, state: StateLocation) {
    this.folder = folder;
    this.details = join(folder, 'plan.txt');
    this.state = state;
    mkdirSync(folder, { recursive: true });
    process.once('exit', () => rmSync(join(folder, this.#planFile), { force: true }));
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  async run(
    [command, ...args]: readonly [string, ...string[]],
    env: NodeJS.ProcessEnv = {},
  ): Promise<string> {
    return runTool('terraform', [command, '-no-color', ...args], {
      cwd: this.folder,
      env: { ...this.#env, ...env },
    });
  }

  /** Installs the provider and returns the resources in the state. An offline run gets an empty state instead. */
  async init(isOffline: boolean): Promise<readonly StateResource[]> {
    const { state, folder } = this;
    this.write('backend.tf', isOffline ? localBackend('empty.tfstate') : state.backend);
    // Deletes the cached backend settings of the last run. Otherwise Terraform would try to migrate the state, or would
    // remember a backend that the user has removed.
    rmSync(join(folder, '.terraform/terraform.tfstate'), { force: true });
    await this.run(['init']);
    if (isOffline) return [];
    checkBackend(state, folder);
    const resources = await this.readState();
    if (resources.length === 0 && !state.isLocal && existsSync(state.file)) {
      throw new Error(
        `The state is still in ${shortPath(state.file)}, and ${state.name} is empty. Copy it there, then delete the file:\n${this.#pushCommand(state.file)}`,
      );
    }
    return resources;
  }

  async readState(): Promise<readonly StateResource[]> {
    return parseState(await runTool('terraform', ['state', 'pull'], { cwd: this.folder, env: this.#env }));
  }

  async plan(
    env?: NodeJS.ProcessEnv,
    targets: readonly string[] = [],
    replace: readonly string[] = [],
  ): Promise<Plan> {
    const flags = [
      `-out=${this.#planFile}`,
      ...targets.map((address) => `-target=${address}`),
      ...replace.map((address) => `-replace=${address}`),
    ];
    writeFileSync(this.details, await this.run(['plan', ...flags], env));
    return JSON.parse(await this.run(['show', '-json', this.#planFile], env)) as Plan;
  }

  /** Applies the plan file that the last `plan` call wrote. The `plan` argument is used only to report progress. */
  async apply(plan: Plan): Promise<void> {
    const progress = new ApplyProgressReporter(plan, print);
    try {
      await runTool('terraform', ['apply', '-json', `-parallelism=${APPLY_PARALLELISM}`, this.#planFile], {
        cwd: this.folder,
        env: this.#env,
        onLine: (line) => progress.read(line),
      });
    } catch (cause) {
      const errors = progress.errors.length > 0 ? progress.errors.join('\n\n') : (cause as Error).message;
      const erroredStateFile = join(this.folder, 'errored.tfstate');
      if (!existsSync(erroredStateFile)) {
        const advice = `Its progress is saved in ${this.state.name}. Fix the error above and run the command again.`;
        throw new ApplyError(`${errors}\n\nterraform apply failed. ${advice}`, progress.errors);
      }
      // `errored.tfstate` is the only copy of the new state. It is moved out of the working folder, which users may
      // delete.
      const rescuedStateFile = `${this.state.file}.errored`;
      renameSync(erroredStateFile, rescuedStateFile);
      throw new Error(
        `${errors}\n\nTerraform could not save its state. Before you deploy again, run:\n${this.#pushCommand(rescuedStateFile)}`,
        { cause },
      );
    }
  }

  /** Removes the resources whose address matches from the state, without deleting them. Earlier plans become stale. */
  async forget(matches: (address: string) => boolean): Promise<void> {
    const options = { cwd: this.folder, env: this.#env };
    const allAddresses = (await runTool('terraform', ['state', 'list'], options)).split(/\r?\n/);
    const addresses = allAddresses.filter(matches);
    if (addresses.length === 0) return;
    await runTool('terraform', ['state', 'rm', '-backup=previous.tfstate', ...addresses], options);
  }

  /** The start of a `terraform state` command for the user to run. */
  get stateCommand(): string {
    return `terraform -chdir=${shellWord(shortPath(this.folder))} state`;
  }

  #pushCommand(file: string): string {
    return `  ${this.stateCommand} push ${shellWord(file)}`;
  }
}
