/** The tools that jobs need. `.ci/tools` installs the programs, and the runner sets up the packages. */
import { spawnSync } from 'node:child_process';
import { delimiter, join } from 'node:path';

type Tool = Readonly<{
  /** A shell command that starts the tool. Only CI runs it, because elsewhere a test skips if its tool is missing. */
  probe?: string;
  /** A shell command that must succeed before a job that needs the tool starts. */
  setUp?: string;
  /** Environment variables for both commands and for the jobs. */
  env?(root: string): NodeJS.ProcessEnv;
  /** The reason why CI cannot install the tool. If it is missing, its jobs are listed as not run. */
  optional?: string;
}>;

const CACHE = 'node_modules/.cache/pubsub-guarantees';

/** Selects a version that `.ci/tools` installed in addition to the system's. */
const firstOnPath = (name: string) => (): NodeJS.ProcessEnv => {
  const { PATH, TEST_TOOLS } = process.env;
  return TEST_TOOLS === undefined ? {} : { PATH: `${join(TEST_TOOLS, name, 'bin')}${delimiter}${PATH}` };
};

const TOOLS = {
  actionlint: { probe: 'actionlint --version' },
  chromium: { probe: 'chromium --version' },
  curl: { probe: 'curl --version' },
  'discovery-documents': { probe: 'ls "$DISCOVERY_DOCUMENTS/pubsub.v1.json"' },
  'firebase-tools': { setUp: 'npm ci --prefix emulator/firebase --ignore-scripts --prefer-offline' },
  gcloud: {
    probe: 'gcloud --version',
    env: () => ({
      CLOUDSDK_CORE_CHECK_GCE_METADATA: 'false',
      CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
    }),
  },
  'git-history': {
    probe: 'for commit in tests/releases/*/; do git cat-file -e "$(basename "$commit")"; done',
  },
  go: { probe: 'go version' },
  'google-emulators': {
    probe: `node --conditions=source -e "
      const found = require('pubsub-guarantees-emulator/official').findOfficial();
      if (!found.ok) console.error(found.missing), process.exit(1);"`,
    optional: "Google's emulators come only from Google's own download servers",
  },
  java: { probe: 'java -version' },
  jq: { probe: 'jq --version' },
  maven: { probe: 'mvn --version' },
  mongodb: { probe: 'mongod --version' },
  'newest-shellcheck': { probe: 'shellcheck --version | grep 0.11', env: firstOnPath('shellcheck-0.11.0') },
  'node-22': {
    setUp: '"$TEST_NODE" --version | grep v22.18',
    env: () => ({
      TEST_NODE: join(process.env['TEST_TOOLS'] ?? '', 'node-22.18.0/node_modules/node/bin/node'),
    }),
  },
  openssl: { probe: 'openssl version' },
  pgbouncer: { probe: 'PATH=$PATH:/usr/sbin pgbouncer --version' },
  postgres: { probe: 'psql --version; "$(ls /usr/lib/postgresql/*/bin/postgres | tail -n 1)" --version' },
  'postgres-18': { setUp: 'postgres --version | grep " 18"', env: firstOnPath('postgresql-18.6') },
  psycopg: { probe: 'python3 -c "import psycopg"' },
  'python-clients': {
    // Without Python, the tests skip.
    setUp: `python3 -c "import ensurepip" || exit 0
      python3 -m venv ${CACHE}/python
      ${CACHE}/python/bin/python -I -m pip install -q --no-compile -r emulator/polyglot/python/requirements.txt`,
    probe: 'python3 -c "import ensurepip"',
  },
  redis: { probe: 'redis-server --version' },
  shellcheck: { probe: 'shellcheck --version' },
  site: { setUp: 'npm ci --prefix site --prefer-offline; tsc -p site' },
  tarballs: {
    // The tests get a copy, because the acceptance run's test packs again.
    setUp: 'npm run pack; rm -rf "$TEST_TARBALLS"; cp -r build/npm "$TEST_TARBALLS"',
    env: (root) => ({ TEST_TARBALLS: join(root, 'build/test-tarballs') }),
  },
  terraform: {
    probe: 'CHECKPOINT_DISABLE=1 terraform version; ls "$TERRAFORM_PLUGINS" "$TERRAFORM_OLDEST_PLUGINS"',
  },
  valkey: { probe: 'valkey-server --version', env: firstOnPath('valkey-server-9.1.0') },
} satisfies Record<string, Tool>;

export type ToolName = keyof typeof TOOLS;

export type MissingTool = Readonly<{ name: ToolName; output: string; optional: string | undefined }>;

const TIMEOUT_MS = 900_000;

const toolOf = (name: ToolName): Tool => TOOLS[name];

export const toolEnvironment = (root: string, names: readonly ToolName[] = []): NodeJS.ProcessEnv =>
  Object.assign({}, ...names.map((name) => toolOf(name).env?.(root))) as NodeJS.ProcessEnv;

/** Runs one step of each tool once, and returns the tools for which it failed. */
export function runToolStep(
  root: string,
  names: readonly ToolName[],
  step: 'probe' | 'setUp',
): MissingTool[] {
  return [...new Set(names)].flatMap((name) => {
    const { [step]: command, optional } = toolOf(name);
    if (command === undefined) return [];
    const { status, stdout, stderr, error } = spawnSync('sh', ['-ec', command], {
      cwd: root,
      env: { ...process.env, ...toolEnvironment(root, [name]) },
      encoding: 'utf8',
      timeout: TIMEOUT_MS,
    });
    if (status === 0) return [];
    return {
      name,
      optional,
      output: error?.message ?? (`${stdout}${stderr}`.trim() || `"${command}" failed`),
    };
  });
}
