/** The result of an upgrade: how many documents of each kind it handled, and which ones need the operator. */

export type DocumentKind = keyof UpgradeReport['counts'];

export type Counts = {
  /** Converted by this run. In a dry run: would be converted. */
  upgraded: number;
  /** Already converted, or written by a later release. */
  current: number;
  /** Left unchanged because of a problem. */
  failed: number;
};

export type ProblemCode =
  | 'UNREADABLE_DOCUMENT'
  | 'DOCUMENT_CHANGED'
  | 'NO_SUBSCRIPTION'
  | 'OTHER_SUBSCRIPTION'
  | 'STREAM_RESTARTED';

type ReportedProblem = Readonly<{ path: string; code: ProblemCode; message: string }>;

export type UpgradeReport = Readonly<{
  dryRun: boolean;
  counts: Readonly<
    Record<
      'schedules' | 'outboxRows' | 'outboxStreams' | 'inboxRows' | 'orderStreams' | 'heldMessages',
      Counts
    >
  >;
  /** At most `MAX_PROBLEMS`. The `failed` counts are always complete. */
  problems: ReportedProblem[];
}>;

/** Keeps memory flat if every document has the same problem. */
export const MAX_PROBLEMS = 100;

/** Affects one document, inbox group or stream. The upgrade records it and continues. */
export class UpgradeProblem extends Error {
  readonly code: ProblemCode;
  /** The document at fault, if it is not the document being upgraded. */
  readonly path: string | undefined;

  constructor(code: ProblemCode, message: string, path?: string) {
    super(message);
    this.name = 'UpgradeProblem';
    this.code = code;
    this.path = path;
  }
}

const emptyCounts = (): Counts => ({ upgraded: 0, current: 0, failed: 0 });

export const emptyReport = (dryRun: boolean): UpgradeReport => ({
  dryRun,
  counts: {
    schedules: emptyCounts(),
    outboxRows: emptyCounts(),
    outboxStreams: emptyCounts(),
    inboxRows: emptyCounts(),
    orderStreams: emptyCounts(),
    heldMessages: emptyCounts(),
  },
  problems: [],
});

/** A problem that several documents share, such as a missing subscription, is listed once. */
export function addProblem({ problems }: UpgradeReport, problem: ReportedProblem): void {
  if (problems.length < MAX_PROBLEMS && !problems.some(({ path }) => path === problem.path)) {
    problems.push(problem);
  }
}
