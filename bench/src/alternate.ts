/** Measures two implementations in turns, so that other load on the machine affects both equally. */
import { median } from './median.ts';

type Figures<Name extends string> = Readonly<Record<Name, number>>;
type Medians<Name extends string> = Readonly<Record<'ours' | 'control' | 'ratio', Figures<Name>>>;

export const evenRounds = (rounds: number): number => 2 * Math.ceil(rounds / 2);

/**
 * Runs a warm-up round first. Returns the other rounds' medians of each figure and of its ratio. The order within a
 * round can affect the result, so each program runs first in half of the rounds, and `rounds` is rounded up to be even.
 */
export async function alternate<Name extends string>(
  rounds: number,
  measureOurs: () => Promise<Figures<Name>>,
  measureControl: () => Promise<Figures<Name>>,
): Promise<Medians<Name>> {
  const runRound = async () => ({ ours: await measureOurs(), control: await measureControl() });
  const runSwapped = async () => ({ control: await measureControl(), ours: await measureOurs() });
  const warmUp = await runRound();
  const results: (typeof warmUp)[] = [];
  while (results.length < evenRounds(rounds)) results.push(await runSwapped(), await runRound());

  const medians = (combine: (ours: number, control: number) => number): Figures<Name> => {
    const entries = (Object.keys(warmUp.ours) as Name[]).map((name) => {
      const values = results.map(({ ours, control }) => combine(ours[name], control[name]));
      return [name, Number(median(values).toPrecision(3))];
    });
    return Object.fromEntries(entries) as Figures<Name>;
  };
  return {
    ours: medians((ours) => ours),
    control: medians((_, control) => control),
    ratio: medians((ours, control) => ours / control),
  };
}
