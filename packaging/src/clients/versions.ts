/** Client versions that the tests cover, besides those in the lock file. */
type Versions = Readonly<Record<string, string>>;

/** The oldest client versions that the library's `peerDependencies` allow. */
export const OLDEST: Versions = {
  '@google-cloud/firestore': '7.11.0',
  '@google-cloud/pubsub': '4.11.0',
  ioredis: '5.4.1',
  mongodb: '6.13.0',
};

/** The first release of each major version between the oldest and the newest supported version. */
export const MIDDLE: Versions = { '@google-cloud/firestore': '8.0.0', '@google-cloud/pubsub': '5.0.0' };

export const toSpecs = (versions: Versions): readonly string[] =>
  Object.entries(versions).map(([name, version]) => `${name}@${version}`);
