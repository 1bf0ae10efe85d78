/** The Firebase examples inside the TypeScript template of `firebase init`, installed as the recipe prints it. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { TestContext } from 'node:test';
import { codeBlocks } from '../../../examples/src/code-blocks.ts';
import { IS_FULL } from '../../../shared/src/fixtures/depth.ts';
import { installOrSkip, ROOT, run, tarballs, temporaryFolder } from './project.ts';

/**
 * The firebase-tools version that supplies the template. The emulators use the version in emulator/firebase, which
 * accepts Java 17.
 */
const TEMPLATE_VERSION = '15.38.1';

const tools = temporaryFolder('firebase-tools');
let downloaded: Promise<boolean> | undefined;

async function downloadTemplate(t: TestContext): Promise<boolean> {
  if (!(await installOrSkip(t, tools, [['pack', `firebase-tools@${TEMPLATE_VERSION}`]]))) return false;
  await run(tools, 'tar', ['xzf', `firebase-tools-${TEMPLATE_VERSION}.tgz`, 'package/templates']);
  return true;
}

/**
 * Installs and builds a project with the major version `admin` of firebase-admin, and returns its folder. Skips the
 * test and returns undefined if no registry is reachable.
 */
export async function createFirebaseProject(t: TestContext, admin: number): Promise<string | undefined> {
  if (!(await (downloaded ??= downloadTemplate(t)))) {
    t.skip('no package registry');
    return undefined;
  }
  const folder = temporaryFolder('firebase');
  const template = join(tools, 'package/templates/init/functions/typescript');
  const manifest = JSON.parse(readFileSync(join(template, 'package.nolint.json'), 'utf8'));
  manifest.engines.node = process.versions.node.split('.')[0];
  if (admin === 14) manifest.dependencies['firebase-admin'] = '^14.0.0';
  // The template's `firebase-functions-test` does not support firebase-admin 14. The gate also leaves it out, because
  // it installs all of Jest.
  if (admin === 14 || !IS_FULL) delete manifest.devDependencies['firebase-functions-test'];
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  cpSync(join(template, 'tsconfig.json'), join(folder, 'tsconfig.json'));
  cpSync(join(ROOT, 'examples/projects/firebase'), folder, { recursive: true });
  const { library } = await tarballs();
  cpSync(library, join(folder, basename(library)));
  const install = codeBlocks('docs/recipes/firebase.md').find(({ code }) => code.startsWith('npm install'));
  assert.ok(install, 'The Firebase recipe has no install command.');
  await run(folder, 'sh', ['-ec', install.code]);
  await run(folder, 'npm', ['run', 'build']);
  return folder;
}
