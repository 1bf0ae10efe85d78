/** The deployment that the interruption tests use, and the commands at which they interrupt it. */
import assert from 'node:assert/strict';
import { IS_FULL } from 'pubsub-guarantees/src/fixtures/depth.ts';

export const EVERYTHING =
  '--redis net:sub --function orders-once:dedup:orders:orders-unique --function pay:pipeline:payments:payments-ready --outbox pay:orders --outbox-trigger pay --desk --enable-services --app-engine-service later'.split(
    ' ',
  );
/** The project state after `gcloud app create`: the App Engine API and the app. */
export const WITH_APP = ['api appengine', 'app'];
/** A project in which all APIs are enabled and ready. */
export const WITH_APIS = [
  ...WITH_APP,
  ...'artifactregistry cloudbuild cloudfunctions cloudresourcemanager cloudscheduler cloudtasks compute eventarc eventarcpublishing firestore iam logging monitoring pubsub redis run secretmanager storage'
    .split(' ')
    .map((api) => `api ${api}`),
];

/** Returns a command without its arguments, for example `pubsub topics add-iam-policy-binding`. */
const verbOf = (command: string): string => command.replace(/ (--|[\w.@*-]+ --).*/, '');

const SAMPLE_INTERVAL = 6;

/**
 * Selects the commands at which a test interrupts the script, each with its 1-based position. The full run selects
 * every command. The gate selects the first command of every sixth kind, because commands of the same kind differ only
 * in resource names.
 */
export function kindsOf(
  commands: readonly string[],
): readonly (readonly [number: number, command: string])[] {
  const verbs = commands.map(verbOf);
  const all = commands
    .map((command, index) => [index + 1, command] as const)
    // The script continues if a command for a log-based metric fails.
    .filter(([, command]) => !command.startsWith('logging metrics '));
  const kinds = all.filter(([number, command]) => verbs.indexOf(verbOf(command)) === number - 1);
  assert.ok(kinds.length >= 10, `${kinds.length} kinds`);
  return IS_FULL ? all : kinds.filter((_, index) => index % SAMPLE_INTERVAL === 0);
}
