/**
 * Turns the events of `terraform apply -json` into a few short progress lines, because Terraform's own output has
 * thousands of lines.
 */
import {
  isBuild,
  isMigration,
  plannedCreations,
  describeResource,
  pendingChanges,
  type Plan,
  type ResourceChange,
} from '../plan/plan.ts';

type TerraformEvent = Readonly<{
  type?: string;
  '@timestamp'?: string;
  hook?: Readonly<{ resource?: Readonly<{ addr: string }>; action?: string }>;
  diagnostic?: Readonly<{
    severity: string;
    summary: string;
    detail?: string;
    address?: string;
    snippet?: Readonly<{ context?: string }>;
  }>;
}>;

/** A failed build or migration explains itself, so Terraform's text around its output is left out. */
const STEP_OUTPUT = /^local-exec provisioner error.*?exit status \d+\.\s+Output: (\S.*)/s;
const REPORT_INTERVAL_MS = 30_000;
/** Google's default quota for new service accounts. */
const ACCOUNTS_PER_MINUTE = 5;
const MINUTES_PER_INSTANCE = 5;
const PAST_TENSE: Readonly<Record<string, string>> = {
  create: 'created',
  update: 'updated',
  delete: 'deleted',
};

/**
 * Estimates the minimum minutes that applying the plan takes, from Google's documented times. Returns undefined if it
 * takes only seconds.
 */
export function estimateMinutes(plan: Plan): number | undefined {
  const changes = pendingChanges(plan).filter(({ change }) => change.actions.join() !== 'delete');
  const hasChangeOfType = (type: RegExp) => changes.some((each) => type.test(each.type));
  const accountMinutes = Math.floor(
    plannedCreations(plan, 'google_service_account').length / ACCOUNTS_PER_MINUTE,
  );
  const apiMinutes = hasChangeOfType(/^google_project_service$/) ? 5 : 0;
  const buildMinutes = hasChangeOfType(/^google_(cloudfunctions2_function|app_engine_standard_app_version)$/)
    ? 5
    : Number(changes.some(isBuild));
  // A TTL policy takes ten minutes or more, and the other resources are created meanwhile.
  const ttlPolicyMinutes = hasChangeOfType(/^google_firestore_field$/) ? 10 : 0;
  // Instances are created one after the other, and before the functions.
  const instanceMinutes =
    MINUTES_PER_INSTANCE *
    ['google_sql_database_instance', 'google_redis_instance'].flatMap((type) => plannedCreations(plan, type))
      .length;
  return (
    apiMinutes + Math.max(ttlPolicyMinutes, Math.max(accountMinutes, instanceMinutes) + buildMinutes) ||
    undefined
  );
}

export class ApplyProgressReporter {
  /** The errors that Terraform reported. */
  readonly errors: string[] = [];
  readonly #changes: ReadonlyMap<string, ResourceChange>;
  readonly #runningChanges = new Set<ResourceChange>();
  readonly #completedChanges = new Set<ResourceChange>();
  readonly #print: (line: string) => void;
  #reportedAt: number | undefined;

  constructor(plan: Plan, print: (line: string) => void) {
    this.#changes = new Map(pendingChanges(plan).map((each) => [each.address, each]));
    this.#print = print;
  }

  read(line: string): void {
    const { type, hook, diagnostic, '@timestamp': time = '' } = parseEvent(line);
    if (diagnostic !== undefined) {
      const { severity, summary, detail, address, snippet } = diagnostic;
      const text = [summary, address && `  in ${address}`, detail].filter(Boolean).join('\n');
      if (severity === 'error') this.errors.push(STEP_OUTPUT.exec(text)?.[1]?.trim() ?? `Error: ${text}`);
      // Skips warnings from the Terraform modules' `check` blocks. They are about the config file, and `deploy` has
      // already printed them.
      else if (snippet?.context !== 'check "pubsub_guarantees"') this.#print(`Warning: ${text}`);
    }
    const resource = this.#changes.get(hook?.resource?.addr ?? '');
    if (resource === undefined) return;
    // Before Terraform repeats a build or a migration, it deletes only its record of the last run.
    if ((isBuild(resource) || isMigration(resource)) && hook?.action === 'delete') return;
    const now = Date.parse(time);
    this.#reportedAt ??= now;
    if (type === 'apply_start') this.#runningChanges.add(resource);
    if (type === 'apply_errored' || type === 'apply_complete') this.#runningChanges.delete(resource);
    if (type === 'apply_complete') {
      this.#completedChanges.add(resource);
      const { text, isNamed } = describeResource(resource);
      const isLast = this.#completedChanges.size === this.#changes.size;
      const verb = isMigration(resource) ? 'ran' : (PAST_TENSE[hook?.action ?? ''] ?? 'changed');
      if (isNamed || isLast) this.#report(`${verb} ${text}`, now);
    } else if (type === 'apply_progress' && now - this.#reportedAt >= REPORT_INTERVAL_MS) {
      const runningByLabel = Map.groupBy(this.#runningChanges, (each) => describeResource(each).text);
      const names = [...runningByLabel].map(([text, { length }]) =>
        length === 1 ? text : `${text} (${length})`,
      );
      this.#report(`waiting for ${names.join(', ')}`, now);
    }
  }

  #report(text: string, now: number): void {
    this.#reportedAt = now;
    this.#print(`  [${this.#completedChanges.size}/${this.#changes.size}] ${text}`);
  }
}

/**
 * Returns an empty event for a line that is not JSON, because a wrapper script around Terraform may print its own
 * lines.
 */
function parseEvent(line: string): TerraformEvent {
  try {
    return (JSON.parse(line) ?? {}) as TerraformEvent;
  } catch {
    return {};
  }
}
