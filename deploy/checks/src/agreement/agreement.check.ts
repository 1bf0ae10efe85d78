/**
 * Checks that the config loader, the deploy script and the running code accept and reject the same generated config
 * files, and that Terraform's modules accept each file that the loader accepts. Only the full run uses all the files.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { environmentOf, seedFrom, startStack } from 'pubsub-guarantees-emulator';
import { IS_FULL } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { needsProvider } from '../google/server.ts';
import { terraform } from '../terraform.ts';
import {
  chainFiles,
  functionFiles,
  orderingKeyFiles,
  proxyFiles,
  serviceFiles,
  sharingFiles,
  storeFiles,
  structuredValueFiles,
} from './fixed-config-files.ts';
import { generateFiles } from './generate-config-files.ts';
import { inLoader, inRunningCode, inScript } from './in-programs.ts';
import { inTerraform } from './in-terraform.ts';
import { disagreements, type Verdict, type Verdicts } from './verdict.ts';

const SAMPLE_SIZE = 80;
/** Files are planned in batches, because Terraform's time per file grows with the number of files in a run. */
const BATCH_SIZE = 80;

const there = await terraform();
after(async () => there?.close());

/**
 * Picks a fixed sample of the files. Sorting by hash keeps most of the sample the same when the config model changes.
 */
function sampleOf(files: readonly string[]): readonly string[] {
  const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex');
  return files.toSorted((left, right) => hashOf(left).localeCompare(hashOf(right))).slice(0, SAMPLE_SIZE);
}

async function verdictsOf(files: readonly string[]): Promise<Verdicts[]> {
  const { folder, apis } = there!;
  const loaded: Verdict[] = [];
  for (const text of files) loaded.push(await inLoader(text, join(folder, 'pubsub-guarantees.yaml')));
  // A file that the loader rejects never reaches Terraform.
  const accepted = files.filter((_, index) => loaded[index]?.errors.length === 0);
  const planned: Verdict[] = [];
  for (let start = 0; start < accepted.length; start += BATCH_SIZE)
    planned.push(...(await inTerraform(there!, accepted.slice(start, start + BATCH_SIZE))));
  const verdicts: Verdicts[] = [];
  for (const [index, text] of files.entries()) {
    verdicts.push({
      loader: loaded[index]!,
      terraform: planned[accepted.indexOf(text)],
      script: await inScript(text, { ...apis.environment, PATH: process.env['PATH'] }),
      code: await inRunningCode(text),
    });
  }
  return verdicts;
}

const report = (files: readonly string[], verdicts: readonly Verdicts[]): string[] =>
  verdicts.flatMap((each, index) =>
    disagreements(files[index]!, each).map((line) => `${files[index]}\n  ${line}`),
  );

test(
  'Terraform, the deploy script and the code agree with the loader on generated config files',
  needsProvider,
  async (t) => {
    const subscriptions = Object.fromEntries(
      ['one', 'two'].flatMap((name) => [name, `${name}-return`]).map((name) => [name, {}]),
    );
    const seed = seedFrom({ project: 'my-shop', topics: { messages: { subscriptions } } });
    const stack = await startStack({ project: 'my-shop', seed });
    t.after(async () => stack.close());
    const { LOCAL_STACK_CONTROL: _control, ...addresses } = environmentOf(stack.addresses);
    Object.assign(process.env, addresses);
    await writeFile(join(there!.folder, 'sagas.ts'), '');

    const generated = IS_FULL ? generateFiles() : sampleOf(generateFiles());
    const files = [
      ...generated,
      ...structuredValueFiles(),
      ...functionFiles(),
      ...chainFiles(),
      ...orderingKeyFiles(),
      ...storeFiles(),
      ...serviceFiles(),
      ...proxyFiles(),
      ...sharingFiles(),
    ];
    const verdicts = await verdictsOf(files);
    const counts = {
      accepted: verdicts.filter(({ loader }) => loader.errors.length === 0).length,
      warned: verdicts.filter(({ loader }) => loader.warnings.length > 0).length,
      rejected: verdicts.filter(({ loader }) => loader.errors.length > 0).length,
      throughScript: verdicts.filter(({ script }) => script !== undefined).length,
    };
    t.diagnostic(`${files.length} files: ${JSON.stringify(counts)}`);
    const found = report(files, verdicts);
    assert.equal(found.length, 0, `${found.length} disagreements:\n${found.join('\n')}`);
    assert.ok(Math.min(...Object.values(counts)) > 0, JSON.stringify(counts));

    await t.test('the comparison detects a validation that only Terraform has', async () => {
      const variables = join(there!.folder, 'modules/policy/variables.tf');
      const text = await readFile(variables, 'utf8');
      await writeFile(variables, text.replace('order_lease_seconds >= 1\n', 'order_lease_seconds < 1\n'));
      const one = files
        .filter((file, index) => file.includes('"kind":') && verdicts[index]?.terraform)
        .slice(0, 1);
      assert.match(report(one, await verdictsOf(one)).join(), /terraform rejects it: .*order_lease_seconds/);
    });
  },
);
