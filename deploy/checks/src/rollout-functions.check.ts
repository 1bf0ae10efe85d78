/** Tests that `deploy` brings chained functions into a new project, and repeats an update that failed. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-readers.ts';
import { failure, objectOf } from './google/call.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';

const SAGAS = JSON.stringify(join(import.meta.dirname, '../../../examples/src/sagas/definitions.ts'));
const CONFIG = `project: demo-project
region: europe-west1
alerts: { channels: [] }
republisher: { createApp: true, service: republisher }
functions:
  first: { kind: dedup, from: one, to: two, env: { STRICT_ATTRIBUTES: "off" } }
  second: { kind: delay, from: two, to: three }
  third: { kind: fifo, from: three, to: four, env: { STRICT_ATTRIBUTES: "off" } }
  fourth: { kind: pipeline, from: four, to: five }
  fifth: { kind: dedup, from: five, to: six }
  sixth: { kind: saga, from: six, steps: [seven], module: ./sagas.ts }
`;

let failingUpdates = 0;
const apis = await googleApis(
  ({ method, path }) =>
    method === 'PATCH' && path.endsWith('/functions/sixth') && failingUpdates-- > 0
      ? failure(400, 'INVALID_ARGUMENT', 'Build failed.')
      : undefined,
  { newProject: true },
);
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

async function deploy(
  expected: number,
  version: number,
  options: Parameters<typeof project.deploy>[1],
): Promise<string> {
  writeFileSync(
    join(project.folder, 'sagas.ts'),
    `export { default } from ${SAGAS};\nexport const version = ${version};\n`,
  );
  const { code, output } = await project.deploy(CONFIG, options);
  assert.equal(code, expected, output);
  return output;
}

describe('deploy with six chained functions', needsProvider, () => {
  test('one command deploys them to a new project, with the subscriptions first', fullOnly, async (t) => {
    const output = await deploy(0, 1, { yes: true });
    for (const line of output.match(/^Retrying in .*/gm) ?? []) t.diagnostic(line);
    const lastSubscription = apis.calls.findLastIndex(
      ({ method, path }) => method === 'PUT' && path.includes('/subscriptions/'),
    );
    const firstCode = apis.calls.findIndex(
      ({ method, path }) => method === 'POST' && /\/(functions|versions)$/.test(path),
    );
    assert.ok(lastSubscription > 0 && lastSubscription < firstCode);
    assert.match(await deploy(0, 1, { dryRun: true }), /No changes/);
    assertCallsDescribed(apis.calls);
  });

  test("the rerun after a failed update deploys the function's new code", fullOnly, async () => {
    const sourceOf = (name: string) =>
      objectOf(
        apis.resources.get(`cloudfunctions/projects/demo-project/locations/europe-west1/functions/${name}`)?.[
          'buildConfig'
        ],
      )['source'];
    const oldSource = sourceOf('sixth');
    failingUpdates = 1;
    assert.match(await deploy(1, 2, { yes: true }), /Build failed/);
    await deploy(0, 2, { yes: true });
    assert.notDeepEqual(sourceOf('sixth'), oldSource);
  });
});
