/** Compares the user's package manager with the choice of `pkg/nodejs` in GoogleCloudPlatform/buildpacks. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, parse } from 'node:path';
import semver from 'semver';
import { type Project, readYaml } from './project.ts';

const GOOGLE_DEFAULTS = { npm: '11.x', pnpm: '11.22.0', yarn: '1.22.22', bun: '1.x' };
/** Google resolves a range to its newest version in npm's registry. */
const NEWEST_MAJORS = { npm: 12, pnpm: 12, yarn: 1, bun: 1 };

type ManagerChoice = Readonly<{ version: string; warning?: string }>;

/** `engines` are those of the uploaded `package.json`. Returns the version or range that Google installs. */
export function checkManager(project: Project, engines: Readonly<Record<string, string>>): ManagerChoice {
  const { root, manager, manifests, lockFiles } = project;
  const [name, pin] = (manifests.get('')?.packageManager ?? '').split(/[@+]/);
  const pinned = name === manager ? pin : undefined;
  // Google ignores `packageManager` for npm, and uses the npm that comes with Node.
  const bundledNpm = newestMajor(engines['node'] ?? '', 24) < 24 ? '10.x' : undefined;
  const version = engines[manager] || (manager === 'npm' ? bundledNpm : pinned) || GOOGLE_DEFAULTS[manager];
  const major = newestMajor(version, NEWEST_MAJORS[manager]);
  const warn = (problem: string, wanted: string): ManagerChoice => {
    const pinLine = `"packageManager": "${manager}@${wanted}"`;
    const line = manager === 'npm' ? `"engines": { "npm": "${semver.major(wanted)}.x" }` : pinLine;
    const rest = manager !== 'npm' && engines[manager] ? `, remove engines.${manager}` : '';
    return { version, warning: `${problem} Set ${line} in package.json${rest} and run ${manager} install.` };
  };
  const own = semver.parse(readOwnVersion(project, pinned));
  if (name && name !== manager && manager !== 'npm' && !engines[manager])
    throw new Error(
      warn(`Google's build fails, because ${lockFiles[0]} is not for ${name}.`, own?.version ?? version)
        .warning,
    );
  // Every Yarn starts the release that `yarnPath` names.
  if (manager === 'yarn' && Object.hasOwn(readYaml(join(root, '.yarnrc.yml')), 'yarnPath'))
    return { version: pinned ?? 'from yarnPath' };
  const choice = `Google's build uses ${manager} ${major}`;
  // https://github.com/GoogleCloudPlatform/buildpacks/issues/687
  if (manager === 'pnpm' && (own?.major ?? major) >= 12)
    return warn(
      `${choice}, and may be unable to start your pnpm ${own?.major ?? major}. Remove any devEngines.packageManager.`,
      GOOGLE_DEFAULTS.pnpm,
    );
  if (own && major && own.major !== major)
    return warn(`${choice}, but you use ${manager} ${own.version}.`, own.version);
  if (major === 1 && /^__metadata:/m.test(readFileSync(join(root, lockFiles[0]), 'utf8')))
    return warn(`${choice}, but yarn.lock is from Yarn 2 or later.`, 'YOUR_VERSION');
  return { version };
}

/** Returns NaN for an invalid range, which is for the build to judge. */
function newestMajor(range: string, newest: number): number {
  if (semver.validRange(range) === null) return Number.NaN;
  for (let major = newest; major > 0; major--) if (semver.intersects(range, `${major}.x`)) return major;
  return semver.minVersion(range)?.major ?? Number.NaN;
}

function readOwnVersion({ root, manager }: Project, pinned: string | undefined): string | undefined {
  const findIn = (text = ''): string | undefined => new RegExp(`^${manager}[@/](\\S+)`).exec(text)?.[1];
  const installed: { packageManager?: string } = readYaml(join(root, 'node_modules/.modules.yaml'));
  // pnpm switches to a pinned version, but does not update its record if no package changes.
  const known = pinned ?? findIn(installed.packageManager) ?? findIn(process.env['npm_config_user_agent']);
  // Inside the project, pnpm and version managers would download a version that its files request.
  const options = { cwd: parse(root).root, shell: true, timeout: 10_000, encoding: 'utf8' } as const;
  const env = { ...process.env, COREPACK_ENABLE_NETWORK: '0' };
  return known ?? spawnSync(`${manager} --version`, { ...options, env }).stdout;
}
