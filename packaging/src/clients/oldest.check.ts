/** Runs the adapters' test suites on older clients from the registry, in a copy of the working tree. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { copyWorkingTree, installOrSkip, ROOT, run, temporaryFolder } from '../projects/project.ts';
import { MIDDLE, OLDEST, toSpecs } from './versions.ts';

const FIRESTORE = '@google-cloud/firestore';
const suites = (...names: readonly string[]): readonly string[] =>
  names.map((name) => `tests/src/${name}.test.ts`);

const STORES = suites(
  ...['dedup', 'order', 'outbox', 'payload', 'sagas', 'schedules', 'sequence'].map(
    (area) => `${area}/firestore`,
  ),
  'dedup/firestore-inbox',
);
const GOOGLE = [
  ...STORES,
  ...suites('publish/pubsub', 'receive/pubsub', 'receive/pubsub-process', 'receive/pubsub-timeouts'),
  ...suites('receive/pubsub-streams', 'receive/failing-messages'),
  ...suites('app/guarantees', 'credentials', 'support/firestore-resilience'),
];

type Case = Readonly<{
  versions: Readonly<Record<string, string>>;
  files: readonly string[];
  /**
   * If set, only this workspace gets the older versions. The library keeps the locked versions and must not load them.
   */
  workspace?: string;
}>;

const CASES: Readonly<Record<string, Case>> = {
  oldest: {
    // node-redis is no peer dependency, because npm would then reject a project that has version 3.
    versions: { ...OLDEST, redis: '4.0.0' },
    files: [
      ...GOOGLE,
      ...suites('dedup/redis', 'dedup/redis-connection', 'dedup/minified-redis-postgres', 'jobs/mongodb'),
      ...suites('dedup/node-redis'),
    ],
  },
  middle: { versions: { ...MIDDLE, redis: '5.0.0' }, files: [...GOOGLE, ...suites('dedup/node-redis')] },
  'two-copies': { versions: { [FIRESTORE]: OLDEST[FIRESTORE]! }, files: STORES, workspace: 'tests' },
};

const listPackages = (modules: string): readonly string[] =>
  readdirSync(modules).flatMap((name) =>
    name.startsWith('@') ? readdirSync(join(modules, name)).map((inner) => `${name}/${inner}`) : name,
  );

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path);
}

/**
 * Symlinks the repository's `node_modules` packages into `tree`, the copy of the working tree. Workspace links are
 * relative, so they point to the copied workspaces.
 */
function linkDependencies(tree: string, except: readonly string[]): void {
  const modules = join(ROOT, 'node_modules');
  for (const name of listPackages(modules).filter((each) => !except.includes(each))) {
    const path = join(modules, name);
    link(name.startsWith('pubsub-guarantees') ? readlinkSync(path) : path, join(tree, 'node_modules', name));
  }
}

const versionIn = (folder: string): string =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).version;

for (const [name, { versions, files, workspace }] of Object.entries(CASES)) {
  test(name, name === 'oldest' ? {} : fullOnly, async (t) => {
    const clients = temporaryFolder('clients');
    writeFileSync(join(clients, 'package.json'), '{}');
    if (!(await installOrSkip(t, clients, [['install', '--ignore-scripts', ...toSpecs(versions)]]))) return;

    const tree = temporaryFolder('tree');
    await copyWorkingTree(tree);
    linkDependencies(tree, workspace === undefined ? Object.keys(versions) : []);
    for (const client of Object.keys(versions))
      link(join(clients, 'node_modules', client), join(tree, workspace ?? '', 'node_modules', client));

    const record = join(clients, 'loaded.txt');
    const output = await run(
      tree,
      process.execPath,
      ['--conditions=source', 'tests/src/runner/cli.ts', ...files],
      {
        NODE_OPTIONS: `--import=${import.meta.resolve('./record-loaded.ts')}`,
        LOADED_PACKAGES_FILE: record,
      },
    );
    t.diagnostic(output.trimEnd().split('\n').at(-1)!);

    const folders = [...new Set(readFileSync(record, 'utf8').split('\n'))];
    for (const [client, version] of Object.entries(versions)) {
      const loaded = folders.filter((folder) => folder.endsWith(`/node_modules/${client}`)).map(versionIn);
      t.diagnostic(`${client} loaded: ${loaded.join(', ') || 'none'}`);
      assert.deepEqual(loaded, [version], client);
    }
  });
}
