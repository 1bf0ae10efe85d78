/** Checks that `desk --config` finds and reads the description that each release's `deploy` stored. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { DEPLOYMENTS } from './backends/description.ts';
import { fileOf, readRecording, RELEASES } from './recordings.ts';

const PROGRAM = `import { readStoredDescription } from ${JSON.stringify(import.meta.resolve('#shared/cli/stored-description.ts'))};
console.log(JSON.stringify(await readStoredDescription('pubsub-guarantees.yaml')));`;

for (const release of RELEASES.filter(({ format }) => format in DEPLOYMENTS)) {
  test(`the current code reads a deployment's description stored as format ${release.format}`, async (t) => {
    const documents: Record<string, object> = JSON.parse(
      readRecording(release, 'description/documents.json'),
    );
    const server = createServer(({ url }, response) => {
      const document = documents[`firestore${url}`];
      response.writeHead(document ? 200 : 404).end(JSON.stringify(document ?? {}));
    }).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const env = {
      METADATA_SERVER_DETECTION: 'none',
      GOOGLE_OAUTH_ACCESS_TOKEN: 'test',
      GOOGLE_FIRESTORE_CUSTOM_ENDPOINT: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    };
    const args = ['--conditions=source', '--input-type=module', '-e', PROGRAM];
    const { stdout } = await promisify(execFile)(process.execPath, args, {
      env,
      cwd: fileOf(release, 'description'),
    });
    assert.partialDeepStrictEqual(JSON.parse(stdout), DEPLOYMENTS[release.format]!.expected);
  });
}
