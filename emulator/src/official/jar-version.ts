/** Reads an emulator's version from its jar's name or from gcloud's component metadata. */
import { readFileSync } from 'node:fs';
import { basename, join, sep } from 'node:path';

/** Returns undefined if neither source has a version. */
export function jarVersion(jar: string, component: string): string | undefined {
  const versionInName = /-v?(\d+(?:\.\d+)+)(?:-all)?\.jar$/.exec(basename(jar))?.[1];
  if (versionInName !== undefined) return versionInName;
  const [sdkRoot] = jar.split(`${sep}platform${sep}`, 1);
  if (sdkRoot === undefined || sdkRoot === jar) return undefined;
  try {
    const componentSnapshot = JSON.parse(
      readFileSync(join(sdkRoot, '.install', `${component}.snapshot.json`), 'utf8'),
    ) as {
      components: readonly { id: string; version: { version_string: string } }[];
    };
    return componentSnapshot.components.find(({ id }) => id === component)?.version.version_string;
  } catch {
    // The folder is not gcloud's, or the metadata format has changed. An unknown version must not prevent startup.
    return undefined;
  }
}
