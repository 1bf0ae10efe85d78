/** Measures the CPU time per message of `pipeline` over TLS. Both sides of a comparison receive their loads in turns. */
import { dirname } from 'node:path';
import { DEPLOYABLES } from '../../../packaging/src/deployables.ts';
import { deployedFiles, writePackage } from '../../../packaging/src/package.ts';
import { commitOf } from '../../../tests/src/support/release-table.ts';
import { checkOutRelease } from '../../../tests/src/support/releases.ts';
import { alternate } from '../alternate.ts';
import { limits } from '../limits.ts';
import { type Connect, overTls, withEmulatorVariables } from './connections.ts';
import { runLoads } from './instance.ts';
import { createLoad, type Load } from './loads.ts';
import { packagePrograms, type Program, PROGRAMS, releasedProgram } from './programs.ts';

type Print = (line: string) => void;
type Size = Readonly<{ count: number; bytes: number }>;

const RELEASE = '0.11.0';
const ROUNDS = 8;
const SMALL: Size = { count: 1_000, bytes: 1_000 };
const LARGE: readonly Size[] = [
  { count: 200, bytes: 200_000 },
  { count: 4, bytes: 9_000_000 },
];

export const CPU_PARTS: readonly string[] = ['release', 'release-large', 'emulators'];

export async function deployedCpu(print: Print, parts: readonly string[]): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  await packagePrograms();
  const program = PROGRAMS.get('pipeline');
  if (program === undefined) throw new Error('deployment.yaml has no function named pipeline.');
  const compare = async (name: string, size: Size, other: Program, connect: Connect): Promise<number> => {
    await using first = startRounds(program, overTls, size, print);
    await using second = startRounds(other, connect, size, print);
    const { ours, control, ratio } = await alternate(ROUNDS, first.measure, second.measure);
    print(
      `${size.bytes} bytes: ${ours.cpuMs} CPU ms per message, ${control.cpuMs} with ${name}, ratio ${ratio.cpuMs}`,
    );
    return ratio.cpuMs;
  };
  const checks = limits(print);
  const ratios: Record<string, number> = {};
  const sizes = [
    ...(parts.includes('release') ? [SMALL] : []),
    ...(parts.includes('release-large') ? LARGE : []),
  ];
  if (sizes.length > 0) {
    const released = await packageRelease(program);
    for (const size of sizes) ratios[size.bytes] = await compare(RELEASE, size, released, overTls);
  }
  if (parts.includes('release'))
    checks.atMost(`CPU time at 1 KB ÷ ${RELEASE}`, ratios[SMALL.bytes] ?? Number.NaN, 1.05);
  if (parts.includes('emulators'))
    ratios['emulators'] = await compare(
      'emulator variables',
      { ...SMALL, count: 200 },
      program,
      withEmulatorVariables,
    );
  if (checks.missed().length > 0) process.exitCode = 1;
  return { ratios, missed: checks.missed() };
}

async function packageRelease(program: Program): Promise<Program> {
  const root = checkOutRelease(commitOf(RELEASE), ['.']);
  const functions = DEPLOYABLES.find(({ name }) => name === 'functions');
  if (functions === undefined) throw new Error('No deployable is named functions.');
  const { folder } = await writePackage(
    await deployedFiles(root, functions),
    RELEASE,
    dirname(program.folder),
  );
  return releasedProgram(program, folder);
}

/** Each call of `measure` sends another load to the same process. */
function startRounds(
  program: Program,
  connect: Connect,
  size: Size,
  print: Print,
): AsyncDisposable & Readonly<{ measure: () => Promise<{ cpuMs: number }> }> {
  // The extra load is the warm-up.
  const loads = Array.from({ length: ROUNDS + 1 }, (_, round): Load => createLoad(`round ${round}`, size));
  const results = runLoads({ ...program, memoryMib: Infinity }, loads, print, connect);
  return {
    async measure() {
      const result = await results.next();
      if (result.done || result.value.hasEnded) throw new Error('The function did not finish a load.');
      return { cpuMs: result.value.cpuMs / size.count };
    },
    [Symbol.asyncDispose]: async () => void (await results.return(undefined)),
  };
}
