/**
 * The test suites of Google's clients and watermill, which ship in their Go modules and Python source distributions.
 * Each suite is fetched once with the language's package tool and runs unchanged.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export type Command = Readonly<{ cwd: string; words: readonly string[] }>;

export type Suite = Readonly<{
  /** The program that the suite requires. The suite is skipped if the program is missing. */
  needs: string;
  services: readonly ('pubsub' | 'firestore')[];
  fetch(): Command;
}>;

export const FOLDER = fileURLToPath(new URL('../../../../emulator/suites', import.meta.url));
export const CACHE = fileURLToPath(
  new URL('../../../../node_modules/.cache/pubsub-guarantees/suites', import.meta.url),
);
/** The module that pins the versions of the Go clients. */
const GO_MODULE = join(FOLDER, '../polyglot/go');
/** These Go tests use a regional Google endpoint, which overrides the emulator variable. */
const REGIONAL = '^TestIntegration_Order(edKeys|ingWith)';

export const SUITES: Readonly<Record<string, Suite>> = {
  'go-firestore': { needs: 'go', services: ['firestore'], fetch: () => go('cloud.google.com/go/firestore') },
  'go-pubsub': { needs: 'go', services: ['pubsub'], fetch: () => go('cloud.google.com/go/pubsub/v2') },
  watermill: {
    needs: 'go',
    services: ['pubsub'],
    fetch: () => ({
      cwd: join(FOLDER, 'watermill'),
      words: ['go', 'test', '-v', '-vet=off', '-count=1', '-timeout=15m'],
    }),
  },
  'python-firestore': {
    needs: 'python3',
    services: ['firestore'],
    fetch: () => python('google-cloud-firestore', 'tests/system/test_system.py'),
  },
  'python-pubsub': {
    needs: 'python3',
    services: ['pubsub'],
    fetch: () => python('google-cloud-pubsub', 'tests/system.py'),
  },
};

function go(module: string): Command {
  const program = join(CACHE, `${module.replaceAll('/', '-')}.test`);
  run(GO_MODULE, 'go', 'test', '-vet=off', '-c', '-o', program, module);
  const cwd = run(GO_MODULE, 'go', 'list', '-f', '{{.Dir}}', module);
  return {
    cwd,
    words: [program, '-test.v', '-test.run=^TestIntegration', `-test.skip=${REGIONAL}`, '-test.timeout=15m'],
  };
}

function python(name: string, tests: string): Command {
  const requirements = join(FOLDER, 'requirements.txt');
  const pinned =
    readFileSync(requirements, 'utf8')
      .split('\n')
      .find((line) => line.startsWith(`${name}==`)) ?? name;
  const cwd = join(CACHE, pinned.replaceAll('-', '_').replace('==', '-'));
  const program = join(CACHE, 'venv/bin/python');
  if (!existsSync(cwd)) {
    run(CACHE, 'python3', '-m', 'venv', 'venv');
    // Without Python's `-I` (isolated mode), pip would treat packages on the caller's PYTHONPATH as installed. The
    // suites do not inherit that path, so they would miss those packages.
    run(CACHE, program, '-I', '-m', 'pip', 'install', '-r', requirements);
    run(CACHE, program, '-m', 'pip', 'download', '--no-deps', `--no-binary=${name}`, pinned);
    run(CACHE, 'tar', 'xf', `${cwd}.tar.gz`);
  }
  return {
    cwd,
    words: [program, '-m', 'pytest', '-v', '--tb=short', '--timeout=120', '-p', 'selection', tests],
  };
}

const run = (cwd: string, program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
