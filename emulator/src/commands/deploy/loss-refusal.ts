/** Words the error with which `deploy` stops at losses that no option permits. */
import type { MessageLossRisk } from './losses.ts';

/** Returns the option that permits a loss, such as `--retire billing`. */
const permissionFor = ({ option = 'retire', name }: MessageLossRisk): string => `--${option} ${name}`;

export function explainLosses(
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
      lines.push('--retire gives up any delayed or held message that still waits.');
  }
  return lines.join('\n');
}
