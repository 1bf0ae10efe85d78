/** Checks that every part of every released API still exists. Additions are allowed. cli.ts records a release. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { depthOf, isBefore, RELEASES } from '../../support/release-table.ts';
import { ROOT } from './checkout.ts';
import { hasBash } from './commands.ts';
import type { Breaks } from './compare-types.ts';
import { EXCEPTIONS } from './exceptions.ts';
import { exportBreaks } from './exports.ts';
import { mentionedNames } from './source-names.ts';
import { probeSurface, readSurface } from './surface.ts';
import { isRequirement, newRequirements } from './terraform.ts';

const releases = RELEASES.map(({ commit }) => commit);
/** Compiling a release's types is slow. The default depth omits 0.3.0 and later, whose exports the newest release has. */
const TYPES_COMPARED = RELEASES.filter(({ version }) => isBefore(version, '0.3.0') || !depthOf(version).skip);
const skipsDeployScript = !hasBash();

const recorded = (release: string): string[] =>
  readSurface(release).filter((entry) => !(skipsDeployScript && entry.startsWith('run deploy/')));

async function findBreaks(): Promise<ReadonlyMap<string, Breaks>> {
  const { entries, errors } = await probeSurface(ROOT, releases.flatMap(recorded));
  const current = new Set([...entries, ...mentionedNames(ROOT)]);
  const inExports = exportBreaks(TYPES_COMPARED.map(({ commit }) => commit));
  return new Map(
    releases.map((release) => {
      const released = recorded(release);
      const lost = released.filter((entry) => !current.has(entry) && !isRequirement(entry));
      const breaks = new Map(inExports.get(release));
      for (const entry of lost) breaks.set(entry, errors.get(entry) ?? 'removed');
      for (const entry of newRequirements(released, entries)) breaks.set(entry, 'was optional or absent');
      return [release, breaks];
    }),
  );
}

describe('the current API stays compatible with every recorded release', () => {
  let found: ReadonlyMap<string, Breaks>;
  before(async () => {
    found = await findBreaks();
  });

  if (skipsDeployScript) it('the flags of deploy/gcloud.sh still exist', { skip: 'needs bash 4.4' });

  for (const { version, commit } of RELEASES) {
    it(`the API has no breaking change since ${version}`, () => {
      const excepted = EXCEPTIONS.filter((one) => one.release === commit).flatMap(({ breaks }) => breaks);
      const unexpected = [...(found.get(commit) ?? [])]
        .filter(([name]) => !excepted.includes(name))
        .map(([name, detail]) => `  ${name} -- ${detail}`);
      assert.ok(
        unexpected.length === 0,
        `Programs written for ${version} would break. Keep each of these, deprecated if need be:\n${unexpected.join('\n')}`,
      );
    });
  }

  it('every listed exception matches an actual breaking change', () => {
    const stale = EXCEPTIONS.flatMap(({ release, breaks }) =>
      breaks.filter((name) => !found.get(release)?.has(name)),
    );
    assert.ok(stale.length === 0, `Delete these from exceptions.ts:\n  ${stale.join('\n  ')}`);
  });
});
