/** The text that `dev` prints when everything is ready. */
import type { Topology } from '../config-loader/index.ts';
import type { DevStack } from './dev-stack.ts';

const GUARANTEES = ['once', 'inOrder', 'later'] as const;

/**
 * Pass `envFile` if the user starts their program separately. The summary then shows how to run the program with that
 * file.
 */
export function devSummary({ topology, addresses }: DevStack, envFile: string | undefined): string {
  const rows = consumerRows(topology);
  return [
    `Ready. The project ${topology.project} runs on local emulators.`,
    '',
    ...(rows.length === 0 ? [] : [...formatTable([['NAME', 'KIND', 'FROM', 'TO'], ...rows]), '']),
    `Desk, the operator console: ${addresses.control}/desk/`,
    ...(envFile === undefined ? [] : [`Run your code with: node --env-file=${envFile} FILE`]),
    'Press Ctrl-C to stop.',
    '',
  ].join('\n');
}

function consumerRows({ functions, subscribers }: Topology): (readonly string[])[] {
  return [
    ...functions.map(({ name, kind, from, targets }) => [name, kind, from, targets.join(', ')]),
    ...Object.entries(subscribers).map(([name, each]) => {
      const enabledGuarantees = GUARANTEES.filter((guarantee) => each[guarantee]).join(', ');
      return [
        name,
        'subscriber',
        each.topic,
        enabledGuarantees === '' ? 'your code' : `your code (${enabledGuarantees})`,
      ];
    }),
  ];
}

function formatTable(rows: readonly (readonly string[])[]): string[] {
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  return rows.map((row) =>
    `  ${row.map((cell, column) => cell.padEnd(widthOf(column))).join('  ')}`.trimEnd(),
  );
}
