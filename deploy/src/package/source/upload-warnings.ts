/** Names the uploaded files that may surprise the user. They stay in the upload, because a build may need them. */
import { posix } from 'node:path';
import type { Project } from './project.ts';
import { isPossibleSecretName } from './secrets.ts';

/** `paths` are the uploaded files that `.gitignore` could exclude. */
export function* uploadWarnings({ folder, lockFiles }: Project, paths: readonly string[]): Generator<string> {
  const [lockFile, ...unused] = lockFiles;
  if (unused.length > 0)
    yield `The build installs from ${lockFile} and ignores ${unused.join(', ')}. Delete the lock file that you do not use.`;
  if ([folder, ''].some((each) => paths.includes(posix.join(each, 'Dockerfile'))))
    yield 'The build ignores your Dockerfile. To use it, build the image yourself and set `image`.';
  const possibleSecrets = paths.filter((path) => isPossibleSecretName(posix.basename(path)));
  if (possibleSecrets.length > 0)
    yield `These files may hold secrets, but are uploaded because Git tracks them: ${possibleSecrets.join(', ')}. To leave them out, add them to .gitignore.`;
}
