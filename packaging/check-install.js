/** Stops a script in a clone without dependencies. It is JavaScript, because the pinned Node is then missing too. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';

// A Git worktree inside another clone can use that clone's dependencies.
const folders = createRequire(import.meta.url).resolve.paths('pubsub-guarantees');
if (!folders.some((folder) => existsSync(`${folder}/pubsub-guarantees`))) {
  process.stderr.write('error: This clone has no dependencies yet. Run "npm ci" first.\n');
  process.exitCode = 1;
}
