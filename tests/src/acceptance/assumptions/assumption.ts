/** An assumption is a conformance case that runs against the deployment. */
import type { Case } from '../../emulator/conformance/case.ts';
import type { Clients } from '../clients.ts';

export type Assumption = Readonly<{
  service: string;
  title: string;
  /** Rejects if the assumption is wrong. It can resolve to a measurement for the report. */
  run(clients: Clients): Promise<string | void>;
  /** Why a local run cannot show this. It still runs there, and the report says "not checked". */
  cloudOnly?: string;
}>;

/** Throws if the case was renamed, which happens at load time and so before the run creates anything. */
export function findCase<World>(cases: readonly Case<World>[], title: string): Case<World> {
  const found = cases.find((each) => each.title === title);
  if (found === undefined) throw new Error(`There is no conformance case "${title}".`);
  return found;
}
