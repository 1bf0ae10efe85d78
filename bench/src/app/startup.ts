/** Measures the CPU time of a whole process until its last statement, against one that imports two of Google's clients. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { programPath } from '../build-programs.ts';
import { type Environment, subscriberEnvironment } from './environment.ts';
import { compare, type Comparison } from './program.ts';

const PROGRAMS = {
  clients: "import '@google-cloud/pubsub'; import '@google-cloud/firestore';",
  root: "import 'pubsub-guarantees';",
  app: "import 'pubsub-guarantees/app';",
  subscriber:
    "import { guarantees } from 'pubsub-guarantees/app'; guarantees().subscribe('started', () => {});",
} as const;
const REPORT =
  'const { user, system } = process.cpuUsage(); console.log((user + system) / 1000); process.exit();';

type Name = keyof typeof PROGRAMS;

export function compareStartup(name: Name, stack: Environment, rounds: number): Promise<Comparison> {
  const env = { ...stack, ...subscriberEnvironment('started', { once: true, later: true }) };
  const cpuMsOf = (program: Name) => async (): Promise<number> => {
    const path = programPath(`start-${program}`);
    await writeFile(path, `${PROGRAMS[program]}\n${REPORT}\n`);
    const { stdout } = await promisify(execFile)(process.execPath, [path], { env });
    return Number(stdout.trim().split('\n').at(-1));
  };
  return compare(rounds, cpuMsOf(name), cpuMsOf('clients'));
}
