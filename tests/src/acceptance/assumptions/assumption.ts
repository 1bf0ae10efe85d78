/** A behavior of Google Cloud that the toolkit relies on, with a test that checks it against the deployment. */
import type { Case } from '../../emulator/conformance/case.ts';
import type { Clients } from '../clients.ts';

export type Assumption = Readonly<{
  service: string;
  title: string;
  /** Rejects if the assumption is wrong. It can resolve to a measurement for the report. */
  run(clients: Clients): Promise<string | void>;
  /** Why a local run cannot verify this assumption. It still runs locally, but is reported as "not checked". */
  cloudOnly?: string;
}>;

/** Throws if no case has this title. This happens at load time, before the run creates any resource. */
export function findCase<World>(cases: readonly Case<World>[], title: string): Case<World> {
  const found = cases.find((each) => each.title === title);
  if (found === undefined) throw new Error(`There is no conformance case "${title}".`);
  return found;
}
