/** `.pubsub-guarantees/` beside the config file holds the commands' working files. It is safe to delete. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Config } from './config/index.ts';

/** Returns the absolute path. Git ignores the folder. */
export function createWorkFolder(config: Pick<Config, 'path'>): string {
  const folder = join(dirname(config.path), '.pubsub-guarantees');
  try {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, '.gitignore'), '*\n');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    // On a read-only mount, a recursive mkdir reports ENOENT.
    const problem = `Cannot write the work folder ${folder}${code === 'ENOENT' ? '' : ` (${code})`}.`;
    const advice = 'Keep the config file in a writable folder. In a container, mount only the config file.';
    throw new Error(`${problem} ${advice}`, { cause });
  }
  return folder;
}
