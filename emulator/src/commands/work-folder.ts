/** `.pubsub-guarantees/` beside the config file holds the commands' working files. It is safe to delete. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Config } from '../config-loader/index.ts';

/** Returns the absolute path. Git ignores the folder. */
export function createWorkFolder(config: Pick<Config, 'path'>): string {
  const folder = join(dirname(config.path), '.pubsub-guarantees');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, '.gitignore'), '*\n');
  return folder;
}
