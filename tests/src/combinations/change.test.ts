/** The Change property: an edit harms no stored work, unless `deploy` names that harm and needs `--accept`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import { reloadWarnings } from '../../../emulator/src/commands/dev/reload.ts';
import { CONSUMER_CHANGES, type Effects } from '#shared/config/index.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { type ConfigEdit, generateEdits } from './change-cases.ts';
import { changePlayer, isRejected } from './change-play.ts';
import type { Harm } from './change-traffic.ts';
import { withoutReturnTopic } from './programs.ts';

const SCHEDULES = byDepth(1, 20);
const EDITS = generateEdits();

/** The words with which a warning announces each harm. */
const ANNOUNCEMENTS: Readonly<Record<Harm, RegExp>> = {
  'update lost': /Updates are dropped/,
  'copy ran': /Copies of processed messages/,
  'stream stopped': /Streams .*`start/,
  'schedule lost': /delay its waiting messages again|recurring schedules can end/,
  'cancellation lost': /cancellations/,
};

async function findSilentHarm(edit: ConfigEdit): Promise<string | undefined> {
  const { name, before, after } = edit;
  const rollbackWarnings = isRejected(after, before) ? [] : reloadWarnings(after, before);
  const warnings = [...reloadWarnings(before, after), ...rollbackWarnings].join('\n');
  const play = changePlayer(edit);
  for (let index = 0; index < SCHEDULES; index += 1) {
    const seed = crc32(`${SEED} ${name} ${index}`);
    const harmed = (await play(seed)).filter(({ harm }) => !ANNOUNCEMENTS[harm].test(warnings));
    if (harmed.length > 0)
      return `${name}, seed ${seed}: ${harmed.map(({ id, harm }) => `${harm} (${id})`).join(', ')}`;
  }
  return undefined;
}

test('no accepted edit or its rollback harms stored work without a warning', async (t) => {
  const accepted = EDITS.filter(({ before, after }) => !isRejected(before, after));
  t.diagnostic(`${accepted.length} edits, ${SCHEDULES} schedules each, seed ${SEED}`);
  assert.deepEqual((await Array.fromAsync(accepted, findSilentHarm)).filter(Boolean), []);
});

test("the model declares exactly the subscriber's edits that deploy can reject", () => {
  const effects: Readonly<Record<string, Effects>> = CONSUMER_CHANGES;
  const edits = EDITS.filter(({ before }) => Object.keys(before.subscribers).length > 0);
  for (const [name, group] of Map.groupBy(edits, ({ edit, path }) => `${edit} ${path}`)) {
    const { path, edit } = group[0]!;
    assert.equal(
      group.some(({ before, after }) => isRejected(before, after)),
      effects[path]?.[edit] === 'rejected',
      name,
    );
  }
});

// A new selector harms only the stored work that does not return through the return topic.
for (const [name, harm, alterFirst] of [
  ['plain: change latest.version', 'update lost'],
  ['plain: add inOrder', 'stream stopped'],
  ['later: change select.dedupId', 'copy ran'],
  ['later: change select.scheduleKey', 'cancellation lost'],
  ['inOrder: change select.sequenceKey', 'stream stopped'],
  ['pipeline: add select.delay', 'schedule lost', withoutReturnTopic],
  ['pipeline: add select.scheduleKey', 'schedule lost', withoutReturnTopic],
  ['pipeline: add env.ORDER_SCOPE', 'stream stopped'],
  ['delay: add env.DELAY_LEDGER', 'cancellation lost'],
] as const) {
  test(`the warning for "${name}" is needed: ${harm}`, async () => {
    const harmed = await changePlayer(EDITS.find((edit) => edit.name === name)!, alterFirst)(1);
    assert.ok(harmed.some((probe) => probe.harm === harm));
  });
}
