/** Runs `firebase emulators:start` in a test, offline and on gcloud's jars. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter } from 'node:path';
import type { TestContext } from 'node:test';
import { zipSync } from 'fflate';
import { folder } from '../stack/cli-fixture.ts';
import { DEFAULT_PROJECT } from '../services.ts';
import { until } from '../until.ts';
import type { FoundOfficial } from './find.ts';

/** Resolves when the emulators are ready, with a function that returns their output so far. */
export async function startFirebase(
  t: TestContext,
  official: FoundOfficial,
  bin: string,
  cwd: string,
): Promise<() => string> {
  const firebase = spawn(process.execPath, [bin, 'emulators:start', '--project', DEFAULT_PROJECT], {
    cwd,
    env: {
      ...process.env,
      ...withoutDownloads(t, official),
      ...isolated(t),
      CI: 'true',
      FUNCTIONS_DISCOVERY_TIMEOUT: '120',
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const exited = once(firebase, 'exit');
  // Stops firebase-tools with SIGTERM, because SIGKILL would leave its two Java emulator processes running.
  t.after(() => (firebase.kill('SIGTERM'), exited));
  let written = '';
  for (const stream of [firebase.stdout, firebase.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (written += text));
  }
  await until(
    () => {
      assert.equal(firebase.exitCode, null, written);
      return written.includes('All emulators ready');
    },
    () => `firebase-tools is ready\n${written}`,
  );
  return () => written;
}

/**
 * Returns environment variables that point firebase-tools to gcloud's jars. It needs a script for Pub/Sub, and a jar
 * with a main class for Firestore.
 */
function withoutDownloads(t: TestContext, { java, jars }: FoundOfficial): NodeJS.ProcessEnv {
  const path = folder(t);
  writeFileSync(path('pubsub'), `#!/bin/sh\nexec '${java}' -jar '${jars.pubsub}' "$@"\n`);
  symlinkSync(jars.firestore, path('classes.jar'));
  const manifest = [
    'Manifest-Version: 1.0',
    'Main-Class: com.google.cloud.datastore.emulator.firestore.CloudFirestore',
    'Class-Path: classes.jar\n',
  ];
  writeFileSync(path('firestore.jar'), zipSync({ 'META-INF/MANIFEST.MF': Buffer.from(manifest.join('\n')) }));
  return {
    PUBSUB_EMULATOR_BINARY_PATH: path('pubsub'),
    FIRESTORE_EMULATOR_BINARY_PATH: path('firestore.jar'),
  };
}

/** Keeps firebase-tools away from the user's login, the network and other processes. */
function isolated(t: TestContext): NodeJS.ProcessEnv {
  const path = folder(t);
  mkdirSync(path('configstore'));
  // A recent fetch time keeps firebase-tools from downloading its message of the day.
  writeFileSync(path('configstore/firebase-tools.json'), JSON.stringify({ motd: { fetched: Date.now() } }));
  // Replaces `ps` with a script that prints nothing. If its own Pub/Sub emulator is slow to stop, firebase-tools kills
  // every Pub/Sub emulator that `ps` lists.
  mkdirSync(path('bin'));
  writeFileSync(path('bin/ps'), '#!/bin/sh\n', { mode: 0o755 });
  return {
    XDG_CONFIG_HOME: path('.'),
    PATH: `${path('bin')}${delimiter}${process.env['PATH']}`,
    METADATA_SERVER_DETECTION: 'none',
  };
}
