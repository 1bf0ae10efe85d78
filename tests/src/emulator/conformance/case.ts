/**
 * A conformance case expresses one statement of the service's documentation as calls and expected responses. The same
 * case runs against the embedded server and Google's emulator, so it depends on neither.
 */

export type Case<World> = Readonly<{
  /** The section of the report that lists the case. */
  feature: string;
  /** The expected behavior of the service, as a sentence. It must be unique in the suite. */
  title: string;
  /** The URL of the document that specifies the behavior, or the name of a recording of the service. */
  source: string;
  /**
   * Resolves if the server behaves as documented. Otherwise it rejects with an error that describes the actual
   * behavior.
   */
  run(world: World): Promise<void>;
  /**
   * Replaces `run` on the embedded server if that server does not support the feature. Resolves if the server returns
   * an error and changes nothing. The report never counts such a case as matching the documentation.
   */
  refusedHere?: ((world: World) => Promise<void>) | undefined;
  /** The reason that the case cannot run on Google's emulator, such as `waits seven days`. Absent if it can. */
  embeddedOnly?: string;
}>;

export type World = Readonly<{ close(): Promise<void> }>;

export type Suite<Own extends World> = Readonly<{
  service: string;
  cases: readonly Case<Own>[];
  /** Starts a separate server for each case, on a clock that the case can advance. */
  embedded(): Promise<Own>;
  /**
   * Connects to Google's emulator at `address`, with a separate project for each case. Undefined if Google has no
   * emulator.
   */
  official?: ((address: string, project: string) => Promise<Own>) | undefined;
}>;
