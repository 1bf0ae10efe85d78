/** Deprecated inputs of the modules and of deploy/gcloud.sh. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { needsProvider } from './google/server.ts';
import { outputOf } from './plans.ts';
import { PROJECT_NUMBER } from './google/projects.ts';
import { type Run, terraform, TERRAFORM_FOLDER } from './terraform.ts';

const there = await terraform();
after(async () => there?.close());

/** The inputs of a fifo function module, deliberately without `project_number`. */
const fifo = (order: object): object => ({
  source: '../modules/guarantee',
  project_id: 'demo-project',
  region: 'europe-west1',
  name: 'ledger',
  function: 'fifo',
  source_topic: 'ledger',
  target_topic: 'ledger-ordered',
  bundle: { bucket: 'sources', zip: '../../build/functions.zip' },
  order,
});

async function planOf(name: string, module: object): Promise<Run> {
  await mkdir(join(there!.folder, name));
  await writeFile(join(there!.folder, name, 'main.tf.json'), JSON.stringify({ module }));
  outputOf(await there!.run(name, 'init', '-backend=false'));
  const { code, output } = await there!.run(name, 'plan', '-no-color', '-input=false');
  return { code, output: output.replaceAll(/\s+/g, ' ') };
}

test(
  'the deprecated inputs order.poison and order.gap still apply, and project_number is optional',
  needsProvider,
  async () => {
    const republisher = {
      source: '../modules/republisher',
      project_id: 'demo-project',
      allowed_topics: ['ledger'],
      queues: { delay: 'projects/demo-project/locations/europe-west1/queues/delay' },
      cloud_run: { region: 'europe-west1', image: 'republisher' },
    };
    const ledger = fifo({ poison: 'halt', on_poison: 'block', gap: 'skip' });
    const output = outputOf(await planOf('accepted', { ledger, republisher }));
    assert.match(output, /"ORDER_POISON" = "halt"/);
    assert.match(output, /"ORDER_GAP" = "skip"/);
    assert.ok(output.includes(`service-${PROJECT_NUMBER}@gcp-sa-pubsub`));
    assert.ok(output.includes(`https://republisher-${PROJECT_NUMBER}.europe-west1.run.app`));
  },
);

test(
  'the plan fails if a deprecated attribute is invalid or conflicts with its replacement',
  needsProvider,
  async () => {
    const { code, output } = await planOf('rejected', {
      conflicting: fifo({ poison: 'skip', on_poison: 'block', gap: 'wait', on_gap: 'skip' }),
      invalid: fifo({ poison: 'drop', gap: 'never' }),
      early: fifo({ gap: 'skip', gap_timeout_seconds: 1 }),
    });
    assert.equal(code, 1);
    assert.match(output, /order\.poison and order\.on_poison disagree/);
    assert.match(output, /order\.gap and order\.on_gap disagree/);
    assert.match(output, /order\.poison must be halt or skip/);
    assert.match(output, /order\.gap must be wait or skip/);
    assert.match(output, /must be at least limits\.handler_timeout_seconds/);
  },
);

test('the READMEs omit the deprecated attributes', async () => {
  for (const module of ['guarantee', 'policy']) {
    const readme = await readFile(join(TERRAFORM_FOLDER, 'modules', module, 'README.md'), 'utf8');
    assert.match(readme, /on_poison = /);
    assert.doesNotMatch(readme, /\b(poison|gap) = /);
  }
});

function dryRun(...variables: readonly string[]) {
  const args =
    '--dry-run --project demo-project --region europe-west1 --function ledger:fifo:ledger:ordered'.split(' ');
  const script = join(TERRAFORM_FOLDER, '../deploy/gcloud.sh');
  const options = { encoding: 'utf8', env: { PATH: process.env['PATH'] } } as const;
  return spawnSync('bash', [script, ...args, ...variables.map((each) => `--env=ledger:${each}`)], options);
}

test('gcloud.sh passes ORDER_POISON and ORDER_GAP to the function, with one warning each', () => {
  const { status, stdout, stderr } = dryRun('ORDER_POISON=halt', 'ORDER_ON_POISON=block', 'ORDER_GAP=skip');
  assert.equal(status, 0, stderr);
  assert.match(stdout, /ORDER_POISON=halt.*ORDER_GAP=skip/);
  assert.deepEqual(stderr.match(/\w+ is deprecated/g), [
    'ORDER_POISON is deprecated',
    'ORDER_GAP is deprecated',
  ]);
});

test('gcloud.sh rejects a deprecated variable that disagrees with its replacement', () => {
  const { status, stdout, stderr } = dryRun('ORDER_ON_GAP=wait', 'ORDER_GAP=skip');
  assert.deepEqual([status, stdout], [1, '']);
  assert.match(stderr, /ORDER_GAP=skip and ORDER_ON_GAP=wait of ledger disagree/);
});

test('gcloud.sh only warns about values that the config loader rejects but a function accepts', () => {
  const { status, stderr } = dryRun('ORDER_MAX_ATTEMPTS=25', 'ORDER_GAP_TIMEOUT=090s', 'OUTBOX_RETENTION=9d');
  assert.equal(status, 0, stderr);
  assert.match(
    stderr,
    /warning: .*=25.*\n.*warning: .*=090s.*\n.*warning: OUTBOX_RETENTION of ledger has no effect/,
  );
});
