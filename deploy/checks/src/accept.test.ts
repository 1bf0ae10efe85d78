/**
 * Tests how `npm run accept` creates and deletes its project. A script replaces Terraform here, and accept.check.ts
 * uses the real program.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { hasEnded, isCreation, startAcceptance } from './accept-fixture.ts';
import { alreadyExists, type Call, failure, type Reply, stringOf } from './google/call.ts';

const terraformThat = (acts: string): string =>
  `#!/bin/sh\nif [ "$1" = version ]; then echo 'Terraform v1.11.4'; exit; fi\n${acts}\n`;
const terraform = terraformThat('echo "planted failure" >&2; exit 1');

/** Fails the billing request, which stops the run right after it has created its project. */
const rejectBilling = ({ path }: Call): Reply | undefined =>
  path.endsWith('/billingInfo') ? failure(400, 'FAILED_PRECONDITION', 'Billing quota exceeded.') : undefined;

describe('npm run accept cleans up its own project after a failure, and never deletes another project', {
  concurrency: 2,
}, () => {
  const OBSTACLES = {
    'the user declines': [{ answer: 'n' }, /less than US\$2[^]*Cancelled/],
    'the region lacks a service': [{ args: ['--region', 'europe-north1'] }, /--region: .*Cloud Tasks/],
    'the billing account is unknown': [
      { args: ['--billing-account', '000000-000000-000000'] },
      /Cannot read the billing/,
    ],
    'Terraform is too old': [{ terraform: '#!/bin/sh\necho Terraform v1.5.7\n' }, /Install Terraform 1\.9/],
    'the stand-in is combined with a login': [
      { variables: { GOOGLE_APPLICATION_CREDENTIALS: 'unused.json' } },
      /no default credentials/,
    ],
  } as const;
  for (const [obstacle, [setup, message]] of Object.entries(OBSTACLES)) {
    test(`the acceptance run creates no project if ${obstacle}`, async (t) => {
      const { code, output, created } = await (await startAcceptance(t, { terraform, ...setup })).ended;
      assert.match(output, message);
      assert.deepEqual([code, created], [2, []]);
    });
  }

  test('the acceptance run deletes its project and writes a report if Terraform fails', async (t) => {
    const { code, report, created, deleted } = await (await startAcceptance(t, { terraform })).ended;
    assert.match(report, /^# Acceptance run: FAILED against local stand-ins, NOT on Google Cloud\n/);
    assert.match(report, /\| Deploy \| FAILED \|[^]*opens an incident \| not run \|[^]*planted failure/);
    assert.deepEqual([code, created.length, deleted], [1, 1, created]);
  });

  test('the acceptance run stops Terraform and deletes its project on Ctrl-C', async (t) => {
    const waiting = terraformThat('echo $$ > "$0.tmp"; mv "$0.tmp" "$0.pid"; exec /bin/sleep 600');
    const { folder, signal, ended } = await startAcceptance(t, { terraform: waiting });
    const pidFile = join(folder, 'terraform.pid');
    await until(() => existsSync(pidFile), 'Terraform has started', 50);
    signal('SIGINT');
    const { report, created, deleted } = await ended;
    assert.match(report, /\| Deploy \| FAILED \| \d+ \| Stopped by SIGINT/);
    assert.deepEqual([created.length, deleted], [1, created]);
    // A process that has lost its parent keeps its ID for a moment after it ends.
    await until(() => hasEnded(Number(readFileSync(pidFile, 'utf8'))), 'Terraform has ended');
  });

  test("the acceptance run deletes its project even if SIGTERM arrives during the project's creation", async (t) => {
    let now = 0;
    const { apis, signal, ended } = await startAcceptance(t, {
      terraform,
      options: { operationMs: 1, now: () => now },
    });
    await until(() => apis.calls.some(isCreation), 'the creation has started');
    signal('SIGTERM');
    const seen = apis.calls.length;
    await until(() => apis.calls.length > seen + 1, 'the run still waits for the creation');
    now = 1;
    const { created, deleted } = await ended;
    assert.deepEqual(deleted, created);
    assert.equal(
      apis.resources.get(`cloudresourcemanager/projects/${deleted[0]}`)?.['lifecycleState'],
      'DELETE_REQUESTED',
    );
  });

  const CONFLICTS: Readonly<Record<string, Reply>> = {
    response: alreadyExists(),
    operation: [200, { name: 'operations/cp.1', done: true, error: { code: 6, message: 'Already exists.' } }],
  };
  for (const [source, reply] of Object.entries(CONFLICTS)) {
    test(`the acceptance run sends no more requests if the ${source} reports that the project ID is taken`, async (t) => {
      const intercept = (call: Call): Reply | undefined => {
        if (!isCreation(call)) return undefined;
        apis.resources.set(`cloudresourcemanager/projects/${stringOf(call.body['projectId'])}`, {});
        return reply;
      };
      const { apis, ended } = await startAcceptance(t, { terraform, intercept });
      assert.match((await ended).report, /This run created no project/);
      assert.equal(apis.calls.findIndex(isCreation), apis.calls.length - 1);
    });
  }

  for (const isOurs of [true, false]) {
    test(`after project creation times out, the acceptance run ${isOurs ? 'deletes' : 'keeps'} a project ${isOurs ? 'with' : 'without'} the run's label`, async (t) => {
      const run = await startAcceptance(t, {
        terraform,
        intercept(call) {
          if (!isCreation(call)) return undefined;
          const project = { ...call.body, ...(!isOurs && { labels: {} }) };
          run.apis.resources.set(
            `cloudresourcemanager/projects/${stringOf(call.body['projectId'])}`,
            project,
          );
          return failure(504, 'DEADLINE_EXCEEDED', 'Deadline exceeded.');
        },
      });
      const { created, deleted } = await run.ended;
      assert.deepEqual([created.length, deleted], [1, isOurs ? created : []]);
    });
  }

  test('the acceptance run prints a gcloud delete command if it cannot delete its project', async (t) => {
    const intercept = (call: Call): Reply | undefined =>
      call.method === 'DELETE' ? failure(401, 'UNAUTHENTICATED', 'Expired.') : rejectBilling(call);
    const { output, created } = await (await startAcceptance(t, { terraform, intercept })).ended;
    assert.ok(
      output.includes(`may still exist and be billed. Run: gcloud projects delete ${String(created[0])}`),
      output,
    );
  });

  test('the acceptance run does not delete its project if --keep is given', async (t) => {
    const setup = { terraform, intercept: rejectBilling, args: ['--keep'] };
    const { output, created, deleted } = await (await startAcceptance(t, setup)).ended;
    assert.ok(output.includes(`billed until you run: gcloud projects delete ${String(created[0])}`), output);
    assert.deepEqual(deleted, []);
  });
});
