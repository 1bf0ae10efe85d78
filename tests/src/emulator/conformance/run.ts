/**
 * Runs each case of a suite in a fresh environment and records its result. The run continues if a case fails or times
 * out.
 */
import type { Case, Suite, World } from './case.ts';

export type Outcome = Readonly<{
  feature: string;
  title: string;
  source: string;
  /**
   * The result of the case. `not asked` means that the case was skipped, and `seen` then holds the reason. `refused`
   * means that the server rejected an unsupported feature, as the case expects.
   */
  verdict: 'as documented' | 'refused' | 'differs' | 'not asked';
  /** The server's actual behavior, in one line. Empty if the server behaved as documented. */
  seen: string;
}>;

/**
 * The time limit of one case. It is longer than two minimum ack deadlines, which pass in real time on Google's
 * emulator.
 */
const CASE_LIMIT_MS = 60_000;
/** Cases on Google's emulators run concurrently, because they wait in real time. */
const OFFICIAL_AT_ONCE = 8;
const LONGEST_LINE = 200;

export async function runEmbedded<Own extends World>(suite: Suite<Own>): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const each of suite.cases) {
    const { refusedHere } = each;
    const outcome = await outcomeOf({ ...each, run: refusedHere ?? each.run }, () => suite.embedded());
    const refused = refusedHere !== undefined && outcome.verdict === 'as documented';
    outcomes.push(refused ? { ...outcome, verdict: 'refused' } : outcome);
  }
  return outcomes;
}

/** Returns `undefined` if Google has no emulator for the suite's service. */
export async function runOfficial<Own extends World>(
  suite: Suite<Own>,
  address: string,
): Promise<readonly Outcome[] | undefined> {
  const { official, cases } = suite;
  if (official === undefined) return undefined;
  const outcomes = new Map<Case<Own>, Outcome>();
  const queue = cases.entries();
  const work = async (): Promise<void> => {
    for (const [index, each] of queue) {
      const open = (): Promise<Own> => official(address, `conformance-${index}`);
      outcomes.set(each, each.embeddedOnly === undefined ? await outcomeOf(each, open) : notAsked(each));
    }
  };
  await Promise.all(Array.from({ length: OFFICIAL_AT_ONCE }, work));
  return cases.flatMap((each) => outcomes.get(each) ?? []);
}

export async function outcomeOf<Own extends World>(
  each: Case<Own>,
  open: () => Promise<Own>,
  limitMs = CASE_LIMIT_MS,
): Promise<Outcome> {
  const { feature, title, source } = each;
  let world: Own | undefined;
  try {
    world = await open();
    await limited(each.run(world), limitMs);
    return { feature, title, source, verdict: 'as documented', seen: '' };
  } catch (error) {
    return { feature, title, source, verdict: 'differs', seen: oneLine(error) };
  } finally {
    await world?.close();
  }
}

function notAsked<Own>({ feature, title, source, embeddedOnly = '' }: Case<Own>): Outcome {
  return { feature, title, source, verdict: 'not asked', seen: embeddedOnly };
}

async function limited(run: Promise<void>, limitMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no end within ${limitMs / 1_000} s`)), limitMs);
  });
  try {
    await Promise.race([run, late]);
  } finally {
    clearTimeout(timer);
  }
}

function oneLine(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  const line = text
    .split('\n')
    .map((part) => part.trim())
    .filter(Boolean)
    .join(' ');
  return line.length > LONGEST_LINE ? `${line.slice(0, LONGEST_LINE)}…` : line;
}
