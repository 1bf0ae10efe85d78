/** A deployable's artifacts: a folder, a zip and a bill of materials. The same files give the same bytes. */
import { join, relative } from 'node:path';
import { createZip } from './archive.ts';
import { encodeJson, type Files, inFolder, sha256Of } from './files.ts';
import { sbom, type SbomLock } from './sbom.ts';

export type PackagedDeployable = Readonly<{
  folder: string;
  zip: string;
  /** The path of the CycloneDX file. */
  sbom: string;
  /** The zip's hash, in hexadecimal. */
  sha256: string;
  bytes: number;
}>;

/** Returns `NAME/`, `NAME.zip` and `NAME.cdx.json`, and their paths once they are written to `outputFolder`. */
export function buildArtifacts(
  contents: Files,
  name: string,
  outputFolder: string,
): Readonly<{ files: Files; packaged: PackagedDeployable }> {
  const zip = createZip(contents);
  const sha256 = sha256Of(zip);
  const packageLock = JSON.parse(new TextDecoder().decode(contents.get('package-lock.json'))) as SbomLock;
  const folder = join(outputFolder, name);
  return {
    files: new Map([
      ...inFolder(name, contents),
      [`${name}.zip`, zip],
      [`${name}.cdx.json`, encodeJson(sbom(packageLock, sha256))],
    ]),
    packaged: { folder, zip: `${folder}.zip`, sbom: `${folder}.cdx.json`, sha256, bytes: zip.length },
  };
}

/** One line in the format of `sha256sum`, followed by the size. */
export const describeZip = ({ sha256, zip, bytes }: PackagedDeployable): string =>
  `${sha256}  ${relative(process.cwd(), zip)}  ${Math.ceil(bytes / 1_024)} KB`;
