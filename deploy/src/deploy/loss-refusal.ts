/** Stops `deploy` at the losses that no option permits. */
import type { MessageLossRisk } from './losses.ts';
import { print } from './run-tool.ts';

/** Returns the option that permits a loss, such as `--retire billing`. */
const permissionFor = ({ option = 'retire', name }: MessageLossRisk): string => `--${option} ${name}`;

/** Returns the losses if the names of `--retire` and `--accept` permit them all. Otherwise, throws an explanation. */
export function requireNoLoss(
  losses: readonly MessageLossRisk[],
  retiredNames: readonly string[],
  acceptedNames: readonly string[] = [],
  action: 'deployed' | 'removed' = 'deployed',
): readonly MessageLossRisk[] {
  const given = [
    ...retiredNames.map((name) => ({ option: 'retire', name })),
    ...acceptedNames.map((name) => ({ option: 'accept', name })),
  ];
  const permits = (each: (typeof given)[number], { option = 'retire', name }: MessageLossRisk) =>
    each.option === option && each.name === name;
  const refusedLosses = losses.filter((loss) => !given.some((each) => permits(each, loss)));
  if (refusedLosses.length > 0) throw new Error(explainLosses(refusedLosses, losses, action));
  // An option that stayed in a pipeline would permit a later loss that nobody has reviewed.
  const unused = given.filter((each) => !losses.some((loss) => permits(each, loss)));
  if (unused.length === 0) return losses;
  const lines = unused.map(
    ({ option, name }) =>
      `--${option} ${name} matches nothing that this deployment ${option === 'retire' ? 'removes' : 'puts at risk'}.`,
  );
  const subject = unused.length === 1 ? 'this option' : 'these options';
  throw new Error([...lines, `Omit ${subject}, unless you still have to edit the config file.`].join('\n'));
}

function explainLosses(
  refusedLosses: readonly MessageLossRisk[],
  allLosses: readonly MessageLossRisk[],
  action: string,
): string {
  const harms = new Set(refusedLosses.map(({ harm = 'lose messages' }) => harm));
  const lines = [`This change could ${[...harms].join(' and ')}, so nothing was ${action}.`];
  const groups = Map.groupBy(refusedLosses, ({ name, problem, remedy }) => `${name ?? problem} ${remedy}`);
  for (const relatedLosses of groups.values()) {
    lines.push(
      '',
      ...relatedLosses.map(({ problem }) => `  ${problem}`),
      `  Instead: ${relatedLosses[0]?.remedy}`,
    );
  }
  if (allLosses.every(({ name }) => name !== undefined)) {
    const options = [...new Set(allLosses.map(permissionFor))].join(' ');
    // Some advice ends the report, such as adding a subscription. The option would then be rejected as unused.
    lines.push('', 'Follow the advice if it applies, and repeat the change.');
    lines.push(`If it is still reported, permit it with: ${options}`);
    if (allLosses.some(({ option }) => option !== 'accept'))
      lines.push('--retire permits a deletion, which cannot be undone.');
  }
  return lines.join('\n');
}

export function printPermitted(losses: readonly MessageLossRisk[]): void {
  for (const [option, group] of Map.groupBy(losses, (loss) => loss.option ?? 'retire'))
    print([`\nAccepted with --${option}:`, ...group.map(({ problem }) => `  ${problem}`)].join('\n'));
}
