/**
 * `npm run differential -- [--programs N] [--seed N] [--only SERVICE]` runs random programs (sequences of API calls)
 * against the local servers and Google's emulators. Half of the programs use Pub/Sub, and half use Firestore.
 *
 * The command prints how often each known difference occurred, and the shortest programs for the first unknown
 * differences. It exits with 1 if it finds an unknown difference. If Google's emulators are not installed, it prints
 * one line and skips the run.
 */
import { parseArgs } from 'node:util';
import fc from 'fast-check';
import { type GrpcClient, createGrpcClient } from '../../../../emulator/src/edge/grpc-call.ts';
import { definitionOf } from '../../../../emulator/src/edge/protos.ts';
import { startFirestore } from '../../../../emulator/src/firestore/index.ts';
import { manualClock } from '../../../../emulator/src/time/manual-clock.ts';
import {
  findOfficial,
  startOfficialFirestore,
  startOfficialPubsub,
} from '../../../../emulator/src/official/index.ts';
import { startPubsub } from '../../../../emulator/src/pubsub/index.ts';
import {
  compare,
  type Decision,
  type Difference,
  type Open,
  type Rules,
  type Session,
  shrink,
} from './compare.ts';
import { FIRESTORE_RULES, PUBSUB_RULES } from './decisions.ts';
import { firestorePrograms } from './firestore-programs.ts';
import { firestoreSession } from './firestore.ts';
import { pubsubPrograms, pubsubSession } from './pubsub.ts';

const AT_ONCE = 8;
/**
 * The number of differences that are reduced to a minimal program. It is small, because each reduction runs a program
 * dozens of times.
 */
const MOST_SHRUNK = 5;
const CALL_LIMIT_MS = 120_000;
/** How far each step advances a local server's clock. Longer than the server's backoff after a nack. */
const STEP_MS = 60;

const START = {
  // Google's emulator is restarted regularly. It accumulates threads with each program, and thousands of threads stall
  // the machine.
  pubsub: { ours: startPubsub, google: startOfficialPubsub, programsPerStart: 250 },
  firestore: { ours: startFirestore, google: startOfficialFirestore, programsPerStart: 2_500 },
};

const {
  values: { only, ...values },
} = parseArgs({
  options: {
    programs: { type: 'string', default: '300' },
    seed: { type: 'string', default: '1' },
    only: { type: 'string' },
  },
});
for (const [name, value] of Object.entries(values)) {
  if (/^[1-9]\d{0,8}$/.test(value)) continue;
  console.error(`error: --${name} is ${JSON.stringify(value)}. Expected: a positive integer.`);
  process.exit(2);
}
if (only !== undefined && !Object.hasOwn(START, only)) {
  console.error(`error: --only is ${JSON.stringify(only)}. Expected: ${Object.keys(START).join(', ')}`);
  process.exit(2);
}

async function fuzz<Step>(
  service: keyof typeof START,
  arbitrary: fc.Arbitrary<readonly Step[]>,
  session: (client: GrpcClient, project: string, now: () => number) => Session<Step>,
  rules: Rules<Step>,
): Promise<void> {
  if (only !== undefined && only !== service) return;
  const programs = fc.sample(arbitrary, {
    seed: Number(values.seed),
    numRuns: Math.ceil(Number(values.programs) / 2),
    unbiased: true,
  });
  const decided: Decision<Step>[] = [];
  let [projects, alike, undecided] = [0, 0, 0];

  /**
   * Compares the servers on each program in `queue`. Each concurrent call has its own local server and clock, so that
   * one program cannot advance another's clock.
   */
  async function work(queue: Iterable<readonly Step[]>, google: GrpcClient): Promise<void> {
    const clock = manualClock();
    const server = await START[service].ours({ clock });
    const client = createGrpcClient(server.address, definitionOf(service), CALL_LIMIT_MS);
    const open: Open<Step> = () => {
      const project = `program-${++projects}`;
      server.load({});
      const ours = session(client, project, clock.now);
      return {
        ours: (step) => ours(step).finally(() => clock.advance(STEP_MS)),
        google: session(google, project, Date.now),
      };
    };
    for (const program of queue) {
      const first = await compare(program, open, rules);
      // On rare occasions, Google's emulator fails with UNKNOWN in a program that it otherwise runs. Such a failure counts
      // only if it repeats.
      const result = first.undecided?.google === 'UNKNOWN' ? await compare(program, open, rules) : first;
      alike += result.alike;
      decided.push(...result.decided);
      if (result.undecided && ++undecided <= MOST_SHRUNK) report(await shrink(result.undecided, open, rules));
    }
    client.close();
    await server.close();
  }

  const { programsPerStart } = START[service];
  for (let done = 0; done < programs.length; done += programsPerStart) {
    const queue = programs.slice(done, done + programsPerStart).values();
    const emulator = await START[service].google();
    const google = createGrpcClient(emulator.address, definitionOf(service), CALL_LIMIT_MS);
    await Promise.all(Array.from({ length: AT_ONCE }, () => work(queue, google)));
    google.close();
    await emulator.close();
  }
  console.log(
    `${service}: ${programs.length} programs, ${alike} steps alike, ${decided.length} differences decided, ${undecided} undecided`,
  );
  for (const decision of rules.decisions) {
    const count = decided.filter((each) => each === decision).length;
    console.log(`${String(count).padStart(6)}  Google's emulator ${decision.what}. ${decision.why}`);
  }
  if (undecided > 0) process.exitCode = 1;
}

function report<Step>({ before, step, ours, google }: Difference<Step>): void {
  console.log('undecided:');
  for (const each of [...before, step]) console.log(`  ${JSON.stringify(each)}`);
  console.log(`  ours:     ${JSON.stringify(ours)}\n  Google's: ${JSON.stringify(google)}`);
}

const found = findOfficial();
if (found.ok) {
  await fuzz('pubsub', pubsubPrograms, pubsubSession, PUBSUB_RULES);
  await fuzz('firestore', firestorePrograms, firestoreSession, FIRESTORE_RULES);
} else console.log(`skipped: Google's emulators: ${found.missing}`);
