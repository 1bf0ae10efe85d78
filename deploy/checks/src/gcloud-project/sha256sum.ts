/**
 * A replacement for `sha256sum`, so that the tests of `deploy/gcloud.sh` run on machines without coreutils, such as a
 * Mac.
 */
import { spawnSync } from 'node:child_process';

const PROGRAM = `const hash = require('node:crypto').createHash('sha256');
process.stdin.on('data', (part) => hash.update(part)).on('end', () => console.log(hash.digest('hex') + '  -'));`;

/** Returns the scripts to put on the PATH, by name. The result is empty if `sha256sum` is installed. */
export function sha256sum(): Readonly<Record<string, string>> {
  if (spawnSync('sha256sum', ['--version'], { stdio: 'ignore' }).status === 0) return {};
  return { sha256sum: `#!/bin/sh\nexec '${process.execPath}' -e "${PROGRAM}"\n` };
}
