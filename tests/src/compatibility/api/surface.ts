/**
 * Lists the public API of a checkout apart from its exports: npm scripts, commands, routes, metrics and Terraform
 * variables. Each entry is a string that starts with its kind.
 */
import { join } from 'node:path';
import { readLines, readManifest, RELEASES } from './checkout.ts';
import { probeCommands, type Probed } from './commands.ts';
import { probeRoutes } from './routes.ts';
import { probeMetrics } from './source-names.ts';
import { probeTerraform } from './terraform.ts';

const PUBLIC_SCRIPTS = ['start', 'test', 'demo', 'pack', 'package', 'accept'];

/**
 * Returns the API entries that a checkout supports. Commands and routes cannot be discovered, so `candidates` lists the
 * `run` and `route` entries to try.
 */
export async function probeSurface(root: string, candidates: readonly string[]): Promise<Probed> {
  const ofKind = (kind: string): string[] =>
    [...new Set(candidates)]
      .filter((entry) => entry.startsWith(kind))
      .map((entry) => entry.slice(kind.length));
  const [commands, ...others] = await Promise.all([
    probeCommands(root, ofKind('run ')),
    probeRoutes(root, ofKind('route ')),
    probeMetrics(root),
    probeTerraform(root),
  ]);
  const { scripts = {} } = readManifest(root);
  const entries = [
    ...PUBLIC_SCRIPTS.filter((name) => name in scripts).map((name) => `script ${name}`),
    ...commands.entries,
    ...others.flat(),
  ];
  return { entries: [...new Set(entries)], errors: commands.errors };
}

const EXTENDS = 'extends ';
const WITHOUT = 'without ';

/** Returns a release's recorded entries, including the entries of the release that its surface.txt extends. */
export function readSurface(release: string): string[] {
  const lines = readLines(join(RELEASES, release, 'api/surface.txt'));
  const [first = '', ...changes] = lines;
  if (!first.startsWith(EXTENDS)) return lines;
  return [
    ...readSurface(first.slice(EXTENDS.length)).filter((entry) => !changes.includes(WITHOUT + entry)),
    ...changes.filter((line) => !line.startsWith(WITHOUT)),
  ];
}

/** Returns the lines of a surface.txt that records `entries` as changes to the release `previous`. */
export function diffSurface(previous: string, entries: readonly string[]): string[] {
  const inherited = readSurface(previous);
  return [
    EXTENDS + previous,
    ...inherited.filter((entry) => !entries.includes(entry)).map((entry) => WITHOUT + entry),
    ...entries.filter((entry) => !inherited.includes(entry)),
  ];
}
