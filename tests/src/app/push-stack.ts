/** Runs a config file's stack in this process, with the pushes of its service `worker` sent to a port of the test. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';

export type PushStack = Readonly<{
  folder: string;
  current(): DevStack;
  /** Applies another config file to the running stack. */
  reload(config: string): Promise<void>;
  /** Gives this process the variables of the service, or those of a program outside it. */
  become(role: 'service' | 'publisher'): void;
  /** Stops the stack and restores this process's variables. */
  close(): Promise<void>;
}>;

export async function startPushStack(config: string, port: number, pushBackoff = false): Promise<PushStack> {
  const folder = await mkdtemp(join(tmpdir(), 'push-'));
  const load = async (text: string) => {
    const file = join(folder, 'pubsub-guarantees.yaml');
    await writeFile(file, text);
    return loadConfig(file);
  };
  let stack = await startDevStack(await load(config), { services: { ports: { worker: port } }, pushBackoff });
  const changedNames = new Set<string>();
  return {
    folder,
    current: () => stack,
    async reload(text) {
      stack = await (await stack.prepareReload(await load(text)))();
    },
    become(role) {
      const variables = role === 'service' ? stack.serviceEnvironment('worker') : stack.environment;
      for (const name of Object.keys(variables)) changedNames.add(name);
      Object.assign(process.env, variables);
    },
    async close() {
      await stack.close();
      for (const name of changedNames) delete process.env[name];
      await rm(folder, { recursive: true });
    },
  };
}
