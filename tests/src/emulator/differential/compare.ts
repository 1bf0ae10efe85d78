/**
 * Runs a program of calls against two servers and compares their responses at each step. A difference is "decided" if
 * it has been checked against the documentation. Any other difference is shrunk and reported.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ServiceError, status } from '@grpc/grpc-js';

/** Runs a step and returns the part of the response that must be equal on every server. */
export type Session<Step> = (step: Step) => Promise<unknown>;

/** Opens a session on each server, in an unused project. */
export type Open<Step> = () => Readonly<{ ours: Session<Step>; google: Session<Step> }>;

/**
 * A step at which the two servers responded differently. An error response is represented by the name of its status
 * code.
 */
export type Difference<Step> = Readonly<{
  before: readonly Step[];
  step: Step;
  ours: unknown;
  google: unknown;
}>;

export type Decision<Step> = Readonly<{
  /** The behavior of Google's emulator. */
  what: string;
  /** The reason that the local server differs, with a source. */
  why: string;
  covers(difference: Difference<Step>): boolean;
}>;

export type Rules<Step> = Readonly<{
  decisions: readonly Decision<Step>[];
  /**
   * Whether a step leaves the server's state unchanged. The comparison stops after a difference in any other step,
   * because the servers' states may have diverged.
   */
  isReadOnly(step: Step): boolean;
}>;

export type Compared<Step> = Readonly<{
  /** The number of steps with equal responses from both servers. */
  alike: number;
  decided: readonly Decision<Step>[];
  undecided?: Difference<Step>;
}>;

export async function compare<Step>(
  program: readonly Step[],
  open: Open<Step>,
  rules: Rules<Step>,
): Promise<Compared<Step>> {
  const sessions = open();
  const decided: Decision<Step>[] = [];
  let alike = 0;
  for (const [index, step] of program.entries()) {
    const [ours, google] = await Promise.all([
      sessions.ours(step).catch(codeOf),
      sessions.google(step).catch(codeOf),
    ]);
    if (isDeepStrictEqual(ours, google)) {
      alike += 1;
      continue;
    }
    const difference = { before: program.slice(0, index), step, ours, google };
    const decision = rules.decisions.find((each) => each.covers(difference));
    if (decision === undefined) return { alike, decided, undecided: difference };
    decided.push(decision);
    if (!rules.isReadOnly(step)) break;
  }
  return { alike, decided };
}

/** Removes steps from the program until every remaining step is needed to reproduce an unexplained difference. */
export async function shrink<Step>(
  found: Difference<Step>,
  open: Open<Step>,
  rules: Rules<Step>,
): Promise<Difference<Step>> {
  let shortest = found;
  for (let index = found.before.length - 1; index >= 0; index -= 1) {
    const { undecided } = await compare([...shortest.before.toSpliced(index, 1), shortest.step], open, rules);
    shortest = undecided ?? shortest;
  }
  return shortest.before.length < found.before.length ? await shrink(shortest, open, rules) : shortest;
}

/**
 * Returns the name of an error's gRPC status. An error without a status is a bug in the test code, so it is rethrown.
 */
function codeOf(error: unknown): string {
  const name = status[(error as ServiceError).code];
  if (name === undefined) throw error;
  return name;
}
