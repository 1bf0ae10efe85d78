/**
 * Finds the jars of Google's emulators and a Java that can run them. It runs only `java -version` and downloads
 * nothing. If something is missing, the result says what to install.
 */
import { sdkRoot } from './gcloud.ts';
import { jarVersion } from './jar-version.ts';
import { findJar, type OfficialService } from './jars.ts';
import { findJava } from './java.ts';

export type FoundOfficial<S extends OfficialService = OfficialService> = Readonly<{
  ok: true;
  /** The command that runs Java. */
  java: string;
  /** The Java feature version, such as 11, 17 or 21. */
  javaVersion: number;
  jars: Readonly<Record<S, string>>;
  /** A human-readable summary, such as `Pub/Sub 0.8.20 and Firestore 1.19.9 on Java 17`. */
  versions: string;
}>;

/** `missing` is a one-line message that says what is missing and how to install it. */
export type MissingOfficial = Readonly<{ ok: false; missing: string }>;

export type FindOptions<S extends OfficialService> = Readonly<{
  /** Default: both. */
  services?: readonly S[];
  env?: NodeJS.ProcessEnv;
}>;

const SERVICE_DISPLAY_NAMES: Readonly<Record<OfficialService, string>> = {
  pubsub: 'Pub/Sub',
  firestore: 'Firestore',
};
/** The emulators' component names for `gcloud components install`. */
const GCLOUD_COMPONENTS: Readonly<Record<OfficialService, string>> = {
  pubsub: 'pubsub-emulator',
  firestore: 'cloud-firestore-emulator',
};

export function findOfficial<S extends OfficialService = OfficialService>({
  services = ['pubsub', 'firestore'] as unknown as readonly S[],
  env = process.env,
}: FindOptions<S> = {}): FoundOfficial<S> | MissingOfficial {
  let sdkRootCache: { path: string | undefined } | undefined;
  const cachedSdkRoot = (): string | undefined => (sdkRootCache ??= { path: sdkRoot(env) }).path;
  const searchResults = services.map((service) => ({ service, jar: findJar(service, env, cachedSdkRoot) }));

  const problems = searchResults.flatMap(({ jar }) => ('wrong' in jar ? [jar.wrong] : []));
  const missingEmulators = searchResults.filter(({ jar }) => !('wrong' in jar) && jar.path === undefined);
  if (missingEmulators.length > 0) {
    const displayNames = missingEmulators.map(({ service }) => SERVICE_DISPLAY_NAMES[service]).join(' and ');
    const components = missingEmulators.map(({ service }) => GCLOUD_COMPONENTS[service]).join(' ');
    problems.push(
      `Google's ${displayNames} emulator${missingEmulators.length > 1 ? 's are' : ' is'} not installed: ` +
        `${cachedSdkRoot() === undefined ? 'install the Google Cloud CLI, then ' : ''}gcloud components install ${components}`,
    );
  }
  const java = findJava(env);
  if (typeof java === 'string') problems.push(java);
  if (problems.length > 0 || typeof java === 'string') return { ok: false, missing: problems.join('; ') };
  const jars = searchResults.map(
    ({ service, jar }) => [service, 'path' in jar ? (jar.path ?? '') : ''] as const,
  );
  const versions = jars.map(
    ([service, path]) =>
      `${SERVICE_DISPLAY_NAMES[service]} ${jarVersion(path, GCLOUD_COMPONENTS[service]) ?? '(unknown version)'}`,
  );
  return {
    ok: true,
    java: java.command,
    javaVersion: java.version,
    jars: Object.fromEntries(jars) as Record<S, string>,
    versions: `${versions.join(' and ')} on Java ${java.version}`,
  };
}
