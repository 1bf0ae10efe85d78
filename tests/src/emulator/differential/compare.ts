/**
 * Runs one program of calls against two servers, step by step, and compares what they answer. A difference is either
 * decided, which means that a person has judged it against the documentation, or it is shrunk and reported.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ServiceError, status } from '@grpc/grpc-js';

/** Carries out a step, and gives what of its answer must be the same on every server. */
export type Session<Step> = (step: Step) => Promise<unknown>;

/** Two sessions in a project that no program has used. */
export type Open<Step> = () => Readonly<{ ours: Session<Step>; google: Session<Step> }>;

/** An answer that is an error is the name of its code. */
export type Difference<Step> = Readonly<{
  before: readonly Step[];
  step: Step;
  ours: unknown;
  google: unknown;
}>;

export type Decision<Step> = Readonly<{
  /** What Google's emulator does. */
  what: string;
  /** Why the local server does otherwise, with the source. */
  why: string;
  covers(difference: Difference<Step>): boolean;
}>;

export type Rules<Step> = Readonly<{
  decisions: readonly Decision<Step>[];
  /** After a difference in any other step the two states may differ, so the program ends there. */
  isReadOnly(step: Step): boolean;
}>;

export type Compared<Step> = Readonly<{
  /** How many steps both servers answered alike. */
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

/** Removes steps until no single one can go without the undecided difference going too. */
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

/** Anything but a status is a bug of the session, and ends the run. */
function codeOf(error: unknown): string {
  const name = status[(error as ServiceError).code];
  if (name === undefined) throw error;
  return name;
}
