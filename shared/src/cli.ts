/**
 * The command `pubsub-guarantees`: operator commands for streams, for sagas, for jobs, for claims in Postgres, for
 * the outbox, for erasing, and for upgrading stored data. Errors
 * are one line on standard error.
 */
import { inTime } from './async/time-limit.ts';
import { type CommandLine, HELP, readCommandLine } from './cli/command-line.ts';
import { isMongodb } from './cli/database-options.ts';
import { runOutbox } from './cli/run-outbox.ts';
import { runStreams } from './cli/run-streams.ts';
import { readUpgradeLine, UPGRADE_HELP } from './cli/upgrade-command.ts';
import { CommandLineError, outputOf, type Printed, shown } from './cli/usage.ts';
import { systemClock } from './core/clock.ts';
import { codeOf, textOf } from './core/errors.ts';

function print(printed: Printed, isJson: boolean): void {
  console.log(outputOf(printed, isJson));
  process.exitCode = printed.exitCode ?? 0;
}

async function upgradeCommand(args: readonly string[]): Promise<void> {
  const line = readUpgradeLine(args, process.env);
  if (line === 'help') return console.log(UPGRADE_HELP);
  const { runUpgrade } = await import('./cli/firestore-upgrade.ts');
  print(await runUpgrade(line), line.json);
}

/** The clients take most of a second to load, which a wrong command line need not wait for. */
async function answer(line: CommandLine): Promise<Printed> {
  if (line.area === 'cost') {
    const { answerCost } = await import('./cli/cost-command.ts');
    return answerCost(line.question);
  }
  if (line.area === 'erase') {
    const { runErase } = await import('./cli/firestore-erase.ts');
    return runErase(line);
  }
  if (line.area === 'outbox') {
    const { openOutbox } = await import('./cli/firestore-outbox.ts');
    const { store, close } = openOutbox(line);
    return closing(close, () => runOutbox(store, line.command));
  }
  if (line.area === 'sagas') {
    const [{ openSagas }, { runSagas }] = await Promise.all([
      import('./cli/firestore-sagas.ts'),
      import('./cli/run-sagas.ts'),
    ]);
    const { sagas, close } = openSagas(line);
    return closing(close, () => runSagas(sagas, line.command));
  }
  if (line.area === 'claims') {
    const [{ openClaims }, { runClaims }] = await Promise.all([
      import('./cli/postgres-claims.ts'),
      import('./cli/claims-command.ts'),
    ]);
    const { close, ...ports } = await openClaims(line);
    return closing(close, () => runClaims(ports, line.command));
  }
  if (line.area === 'jobs') {
    const { command } = line;
    if (command.kind === 'work') {
      const { workJobs } = await import('./cli/work-jobs.ts');
      return workJobs(line, command, console.error);
    }
    const [{ openJobs }, { runJobs }] = await Promise.all([
      isMongodb(line.url) ? import('./cli/mongodb-jobs.ts') : import('./cli/postgres-jobs.ts'),
      import('./cli/run-jobs.ts'),
    ]);
    const { close, ...ports } = await openJobs(line);
    return closing(close, () => runJobs(ports, command));
  }
  const { openStreams } = await import('./cli/firestore-streams.ts');
  const { streams, close } = await openStreams(line);
  return closing(close, () => runStreams(streams, line, line.command));
}

/** What failed is not closed: a client that is closed while it still tries throws where nothing catches it. */
async function closing(close: () => Promise<void>, work: () => Promise<Printed>): Promise<Printed> {
  const printed = await work();
  // A client waits for its open calls when it closes. A silent server must not hold back the result.
  const closed = close().then(() => true);
  if ((await inTime(systemClock(), 10_000, new AbortController().signal, closed)) === undefined) {
    // The client would keep the process alive. Exit after the result has been printed.
    setImmediate(() => process.stdout.write('', () => process.exit()));
  }
  return printed;
}

try {
  const args = process.argv.slice(2);
  if (args[0] === 'desk') {
    const { deskCommand } = await import('./cli/firestore-desk.ts');
    const exitCode = await deskCommand(args.slice(1), process.env);
    // A pipe may not have taken all of the output yet.
    process.stdout.write('', () => process.exit(exitCode));
  } else if (args[0] === 'upgrade') {
    await upgradeCommand(args.slice(1));
  } else {
    const line = readCommandLine(args, process.env);
    if (line === 'help') console.log(HELP);
    else print(await answer(line), line.json);
  }
} catch (error) {
  const text = shown(textOf(error).split('\n')[0] ?? '');
  const isUsage = error instanceof CommandLineError;
  console.error(`error: ${text}${isUsage ? '' : ` (${codeOf(error)})`}`);
  process.exit(isUsage ? 2 : 1);
}
