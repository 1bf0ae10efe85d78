/** The deployment that the interruption tests use, and the commands at which they interrupt it. */
import assert from 'node:assert/strict';

export const EVERYTHING =
  '--redis net:sub --function orders-once:dedup:orders:orders-unique --function pay:pipeline:payments:payments-ready --outbox pay:orders --outbox-trigger pay --desk --enable-services --app-engine-service later'.split(
    ' ',
  );
/** The project state after `gcloud app create`: the App Engine API and the app. */
export const WITH_APP = ['api appengine', 'app'];
/** A project in which all APIs are enabled and ready. */
export const WITH_APIS = [
  ...WITH_APP,
  ...'artifactregistry cloudbuild cloudfunctions cloudresourcemanager cloudscheduler cloudtasks eventarc eventarcpublishing firestore iam logging monitoring pubsub redis run secretmanager storage'
    .split(' ')
    .map((api) => `api ${api}`),
];

/** Returns a command without its arguments, for example `pubsub topics add-iam-policy-binding`. */
const verbOf = (command: string): string => command.replace(/ (--|[\w.@*-]+ --).*/, '');

/** Outside deep mode, only every sixth kind of command is tested. */
const EVERY_SO_MANY = 6;

/**
 * Returns the first command of each kind, with its 1-based position. Commands of one kind leave states that differ only
 * in names, so one per kind is enough. Without `isDeep`, it returns a sample. With TEST_EVERY=1, it returns every
 * command, which takes minutes to test.
 */
export function kindsOf(
  commands: readonly string[],
  isDeep: boolean,
): readonly (readonly [number: number, command: string])[] {
  const verbs = commands.map(verbOf);
  const found = commands.flatMap((command, index) =>
    process.env['TEST_EVERY'] === '1' || verbs.indexOf(verbs[index] ?? '') === index
      ? [[index + 1, command] as const]
      : [],
  );
  assert.ok(found.length >= 10, `${found.length} kinds`);
  return isDeep || process.env['TEST_EVERY'] === '1'
    ? found
    : found.filter((_, index) => index % EVERY_SO_MANY === 0);
}
