/** The state of the fake Google APIs: resources, unfinished operations and the clock. */
import type { JsonObject } from '../module.ts';
import type { Call, Reply } from './call.ts';

/** Resources by `API/PATH`. An IAM policy is stored at `API/PATH:policy`. */
export type Resources = Map<string, JsonObject>;

export type Options = Readonly<{
  /**
   * `demo-project` starts as a new project does: it has no App Engine app, and an API rejects calls until it is
   * enabled. By default it has an app with a default service, and every API accepts calls.
   */
  newProject?: boolean;
  /** For how long an API still rejects calls after it was enabled. Default 0. */
  enableDelayMs?: number;
  /** How many service accounts can be created per minute. Google allows 5. Default: no limit. */
  accountsPerMinute?: number;
  /** How long an operation takes. Its change is visible only afterwards. Default 0. */
  operationMs?: number | ((call: Call) => number);
  /** The clock for these limits, in milliseconds. A test can pass a faster one. */
  now?: () => number;
}>;

/** A normalized call. Its path has the project ID instead of a project number or `-`, and no custom verb. */
export type Request = Call &
  Readonly<{
    /** The custom verb, or else the HTTP method. */
    action: string;
    /** Empty if the path names no project. */
    project: string;
    /** The key of `path` in the resources. */
    key: string;
    /** The path without its IDs, such as `projects/locations/queues`. */
    kind: string;
    isCollection: boolean;
  }>;

/** How one API differs from the standard methods in `standard-methods.ts`. */
export type Api = Readonly<{
  /** Whether a change returns a long-running operation. */
  hasOperations?: boolean;
  /** Serves a custom method or rejects a call. Undefined leaves the call to the standard method. */
  handle?(cloud: Cloud, request: Request): Reply | undefined;
  /** Adds the server's defaults and output fields to a resource before it is stored, and creates its dependents. */
  complete?(cloud: Cloud, resource: JsonObject, request: Request): JsonObject;
}>;

type Operation = { name: string; dueAt: number; change: () => JsonObject; response?: JsonObject };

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
  readonly #operations = new Map<string, Operation>();
  #lastId = 0;

  constructor(options: Options) {
    this.options = options;
    this.now = options.now ?? Date.now;
  }

  nextId(): number {
    return (this.#lastId += 1);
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
  startOperation(call: Call, change: () => JsonObject): Reply {
    const { operationMs = 0 } = this.options;
    const parent = /^(apps|projects\/[^/]+\/(locations|databases))\/[^/]+\//.exec(`${call.path}/`)?.[0] ?? '';
    const id = String(this.nextId());
    const dueAt = this.now() + (typeof operationMs === 'number' ? operationMs : operationMs(call));
    this.#operations.set(id, { name: `${parent}operations/${id}`, dueAt, change });
    this.finishDueOperations();
    return [200, this.operation(id) ?? {}];
  }

  finishDueOperations(): void {
    for (const operation of this.#operations.values()) {
      if (operation.dueAt <= this.now()) operation.response ??= operation.change();
    }
  }

  operation(id: string): JsonObject | undefined {
    const found = this.#operations.get(id);
    if (found === undefined) return undefined;
    const { name, response } = found;
    return { name, metadata: {}, ...(response !== undefined && { done: true, response }) };
  }
}
