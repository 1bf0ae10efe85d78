/**
 * Writes a package's bill of materials in CycloneDX 1.5 (https://cyclonedx.org/docs/1.5/json/). It lists every
 * third-party package in the lock file with its integrity hash. The output is reproducible: it has no timestamp, and
 * its serial number comes from the archive's hash.
 */
import { lockedPath } from './locked-path.ts';

export type SbomLock = Readonly<{
  name: string;
  version: string;
  packages: Readonly<Record<string, object>>;
}>;

type LockEntry = Readonly<{
  version?: string;
  integrity?: string;
  license?: string;
  optional?: boolean;
  dependencies?: Readonly<Record<string, string>>;
  optionalDependencies?: Readonly<Record<string, string>>;
}>;

/** `sha256` is the archive's hash, in hexadecimal. */
export function sbom(lock: SbomLock, sha256: string): object {
  const packages = Object.entries(lock.packages as Readonly<Record<string, LockEntry>>);
  const packageNameOf = (path: string): string => path.slice(path.lastIndexOf('node_modules/') + 13);
  const bomRefOf = (path: string): string =>
    `${packageUrl(packageNameOf(path), lock.packages[path] as LockEntry)}#${path}`;
  const rootPackageUrl = `pkg:npm/${lock.name}@${lock.version}`;
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    serialNumber: `urn:uuid:${uuidFromHash(sha256)}`,
    version: 1,
    metadata: {
      component: {
        type: 'application',
        'bom-ref': rootPackageUrl,
        name: lock.name,
        version: lock.version,
        purl: rootPackageUrl,
        hashes: [{ alg: 'SHA-256', content: sha256 }],
      },
    },
    components: packages
      .filter(([path]) => path !== '')
      .map(([path, entry]) => ({
        type: 'library',
        'bom-ref': bomRefOf(path),
        name: packageNameOf(path),
        version: entry.version,
        scope: entry.optional === true ? 'optional' : 'required',
        purl: packageUrl(packageNameOf(path), entry),
        ...(entry.license !== undefined && { licenses: [{ expression: entry.license }] }),
        ...(entry.integrity !== undefined && { hashes: hashesOf(entry.integrity) }),
      })),
    dependencies: packages.map(([path, { dependencies, optionalDependencies }]) => ({
      ref: path === '' ? rootPackageUrl : bomRefOf(path),
      dependsOn: Object.keys({ ...dependencies, ...optionalDependencies })
        .map((name) => lockedPath(lock.packages, path, name))
        .filter((resolvedPath) => resolvedPath !== undefined)
        .map(bomRefOf)
        .toSorted(),
    })),
  };
}

const packageUrl = (name: string, { version = '' }: LockEntry): string =>
  `pkg:npm/${name.replace(/^@/, '%40')}@${version}`;

/** npm writes hashes in base64, and CycloneDX in hexadecimal. */
function hashesOf(integrity: string): readonly object[] {
  const algorithmNames: Readonly<Record<string, string>> = { sha512: 'SHA-512', sha1: 'SHA-1' };
  return integrity.split(' ').flatMap((hashText) => {
    const separatorIndex = hashText.indexOf('-');
    const [algorithm, digest] = [
      hashText.slice(0, separatorIndex),
      hashText.slice(separatorIndex + 1),
    ] as const;
    const algorithmName = algorithmNames[algorithm];
    return algorithmName === undefined
      ? []
      : [{ alg: algorithmName, content: Buffer.from(digest, 'base64').toString('hex') }];
  });
}

/** A version 8 UUID, which allows custom content (https://www.rfc-editor.org/rfc/rfc9562#name-uuid-version-8). */
const uuidFromHash = (hex: string): string =>
  [
    hex.slice(0, 8),
    hex.slice(8, 12),
    `8${hex.slice(13, 16)}`,
    `8${hex.slice(17, 20)}`,
    hex.slice(20, 32),
  ].join('-');
