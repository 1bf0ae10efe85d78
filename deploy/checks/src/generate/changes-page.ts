/** Writes the manual's page about config changes from the config model. */
import { CONSUMER_CHANGES, EDITS } from 'pubsub-guarantees/internal/config';

const code = (text: string): string => `\`${text}\``;

/**
 * Returns one row for each group of keys with the same edits and warning. Rejections are left out, because they depend
 * on the other keys and on the deployed resources.
 */
function warningRows(): string[] {
  const entries = Object.entries(CONSUMER_CHANGES).flatMap(([path, effects]) =>
    [...Map.groupBy(EDITS, (edit) => effects[edit])].flatMap(([effect, edits]) => {
      if (typeof effect === 'string') return [];
      const editNames = edits.length === EDITS.length ? 'any' : edits.join(', ');
      return { path, cells: `${editNames} | ${effect.risk} | ${effect.remedy}` };
    }),
  );
  return [...Map.groupBy(entries, ({ cells }) => cells)].map(
    ([cells, group]) => `| ${group.map(({ path }) => code(path)).join(', ')} | ${cells} |`,
  );
}

export const changesPage = (): string =>
  [
    '# Config changes',
    '',
    'Delayed messages, streams and records outlive an edit of the [config file](config-file.md), so some edits put them at risk. A rollback is an edit too.',
    '',
    '`deploy` stops before the edits below, even with `--yes`. Follow the remedy, and then [repeat the command with `--accept NAME`](../deploy/changes.md#changes-that-could-lose-messages). That page also covers the other changes that stop it, such as renaming a subscriber. `dev` applies the edits, and prints a warning. All other edits of a function or subscriber are harmless to stored work.',
    '',
    '| Keys | Edit | Risk | Remedy |',
    '| --- | --- | --- | --- |',
    ...warningRows(),
    '| `republisher.queues` | raise | A delayed message that is redelivered during the change can arrive twice. | Give its consumer `once` first. |',
    '',
    'After you add `latest`, waiting messages without a key or version run unchecked. So do existing recurring schedules, unless their time is the version.',
    '',
    'Options that you pass in code are not compared. If you run Terraform yourself, `deploy --check-plan` finds the same edits.',
    '',
    '`npm run generate` writes this page from the [config model](../../shared/src/config/changes.ts).',
    '',
  ].join('\n');
