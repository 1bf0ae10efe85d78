/** The state of the fake Google APIs: resources, unfinished operations and the clock. */
import type { JsonObject } from '../module.ts';
import type { Call, Reply } from './call.ts';

/** Resources by `API/PATH`. An IAM policy is stored at `API/PATH:policy`. */
export type Resources = Map<string, JsonObject>;

export type Options = Readonly<{
  /**
   * If true, `demo-project` starts like a newly created project: it has no App Engine app and no service agents, and
   * each API rejects calls until it is enabled. By default, the project has an app with a default service, and every
   * API accepts calls.
   */
  newProject?: boolean;
  /**
   * If true, service agents exist, grants take effect at once and no call loses a race (see `first-use.ts`). Use it for
   * a client that does not retry, such as a single `terraform apply`.
   */
  settled?: boolean;
  /** If true, the failures in `unreliable.ts` occur too, unless `settled` is set. Their retries take over a minute. */
  unreliable?: boolean;
  /** For how long an API still rejects calls after it was enabled. Default 0. */
  enableDelayMs?: number;
  /** How many service accounts can be created per minute. Google allows 5. Default: no limit. */
  accountsPerMinute?: number;
  /** How long a long-running operation takes. Its change is visible only after it finishes. Default 0. */
  operationMs?: number | ((call: Call) => number);
  /** Starts a revision of a service, worker pool or function. Returns an error message if it does not start. */
  startRevision?: (template: JsonObject) => string | undefined;
  /** Runs an execution of a Cloud Run job. Returns an error message if it fails. */
  runJob?: (job: JsonObject) => string | undefined;
  /** Returns the current time in milliseconds, for the delays and quotas above. A test can pass a faster clock. */
  now?: () => number;
}>;

/**
 * A normalized API call. Its path always has the project ID, not a project number or `-`. A custom verb such as
 * `:purge` is moved from the path to `action`.
 */
export type Request = Call &
  Readonly<{
    /** The custom verb, or else the HTTP method. */
    action: string;
    /** The project ID, or an empty string if the path names no project. */
    project: string;
    /** The key under which `Cloud.resources` stores the resource at `path`. */
    key: string;
    /** The path without its IDs, such as `projects/locations/queues`. */
    kind: string;
    isCollection: boolean;
  }>;

/** The behavior of one fake API that differs from the standard methods in `standard-methods.ts`. */
export type Api = Readonly<{
  /** Whether a change returns a long-running operation. */
  hasOperations?: boolean;
  /** Handles a custom method or rejects a call. If it returns undefined, the standard method handles the call. */
  handle?(cloud: Cloud, request: Request): Reply | undefined;
  /**
   * Adds Google's default values and output-only fields to a resource before it is stored. It also creates any
   * resources that depend on it.
   */
  complete?(cloud: Cloud, resource: JsonObject, request: Request): JsonObject;
}>;

/** Thrown by an operation's change to make the operation fail. Anything that it has stored by then stays. */
export class OperationFailure extends Error {}

const FAILED_PRECONDITION = 9;

type Operation = {
  name: string;
  dueAt: number;
  change: () => JsonObject;
  metadata: JsonObject;
  result?: JsonObject;
};

function finish({ change }: Operation): JsonObject {
  try {
    return { done: true, response: change() };
  } catch (error) {
    if (!(error instanceof OperationFailure)) throw error;
    return { done: true, error: { code: FAILED_PRECONDITION, message: error.message } };
  }
}

export class Cloud {
  readonly resources: Resources = new Map();
  readonly options: Options;
  readonly now: () => number;
  /** The projects in which an API must be enabled before it is used. */
  readonly strictProjects = new Set<string>();
  /** When each API starts to accept calls, by its key in `resources`. */
  readonly usableAt = new Map<string, number>();
  /** When each queue was deleted, by its key in `resources`. */
  readonly queueDeletedAt = new Map<string, number>();
  readonly accountsCreated: Readonly<{ project: string; at: number }>[] = [];
  /** The addresses of the new accounts that no client has read yet. */
  readonly unreadAccounts = new Set<string>();
  /** The addresses of the service agents that were created on request. */
  readonly serviceAgents = new Set<string>();
  readonly #pastErrors = new Set<string>();
  readonly #operations = new Map<string, Operation>();
  #lastId = 0;

  constructor(options: Options) {
    this.options = options;
    this.now = options.now ?? Date.now;
  }

  nextId(): number {
    return (this.#lastId += 1);
  }

  /** Returns true only on the first call for a project and a cause, and never with the option `settled`. */
  failsOnce(project: string, cause: string): boolean {
    const key = `${project} ${cause}`;
    if (this.options.settled || this.#pastErrors.has(key)) return false;
    this.#pastErrors.add(key);
    return true;
  }

  timestamp(): string {
    return new Date(this.now()).toISOString();
  }

  /** The resources directly below a collection. A `-` in its key matches every ID. */
  children(collection: string): readonly JsonObject[] {
    const parts = collection.split('/');
    return [...this.resources].flatMap(([key, resource]) => {
      const own = key.split('/');
      const isChild =
        own.length === parts.length + 1 && parts.every((id, at) => id === '-' || id === own[at]);
      return isChild && !key.endsWith(':policy') ? [resource] : [];
    });
  }

  /** Deletes a resource with its policy and everything below it. */
  remove(key: string): void {
    for (const name of this.resources.keys()) {
      if (name === key || name === `${key}:policy` || name.startsWith(`${key}/`)) this.resources.delete(name);
    }
  }

  /** Starts a long-running operation. `change` runs when it finishes, and returns its response. */
  startOperation(call: Call, change: () => JsonObject, metadata: JsonObject = {}): Reply {
    const { operationMs = 0 } = this.options;
    const parent = /^(apps|projects\/[^/]+\/(locations|databases))\/[^/]+\//.exec(`${call.path}/`)?.[0] ?? '';
    const id = String(this.nextId());
    const dueAt = this.now() + (typeof operationMs === 'number' ? operationMs : operationMs(call));
    this.#operations.set(id, { name: `${parent}operations/${id}`, dueAt, change, metadata });
    this.finishDueOperations();
    return [200, this.operation(id) ?? {}];
  }

  finishDueOperations(): void {
    for (const operation of this.#operations.values()) {
      if (operation.dueAt <= this.now()) operation.result ??= finish(operation);
    }
  }

  operation(id: string): JsonObject | undefined {
    const found = this.#operations.get(id);
    if (found === undefined) return undefined;
    const { name, metadata, result } = found;
    return { name, metadata, ...result };
  }
}
