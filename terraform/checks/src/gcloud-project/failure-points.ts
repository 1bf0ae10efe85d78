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

/** By default, only every sixth kind of command is tested. `npm test -- --lane deep` tests every kind. */
const EVERY_SO_MANY = 6;

/**
 * Selects the commands at which a test interrupts the script, each with its 1-based position. With `isDeep`, it selects
 * the first command of each kind. That is enough, because commands of the same kind differ only in resource names.
 * Without `isDeep`, it selects a sample of the kinds. With TEST_EVERY=1, it selects every command, which takes minutes
 * to test.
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
