/**
 * Simulates a service restart. It destroys the connections, closes the port for a while and then restores or discards
 * the state. Pushes and dispatches in flight get no response.
 *
 * A service that is down does no work. A save during the outage returns the state that it will restart with, and a load
 * replaces that state.
 */
import type { Cancel, Clock } from '../time/clock.ts';
import type { GrpcServer } from '../edge/grpc-server.ts';
import { toPlain } from '../json/large-json.ts';
import { runAtOnce, type Steps } from '../collections/steps.ts';
import { PlanError } from './validators.ts';
import type { FaultTarget, Faults } from './faults.ts';
import type { RestartSpec, Service } from './plan.ts';

/**
 * Saves and restores a server's state. `capture` returns a snapshot in which long lists are iterators (see
 * json/large-json.ts). The iterators yield the data as of the snapshot, however late they are read.
 *
 * `prepare` rebuilds a saved state without changing the current state, and throws a one-line error for invalid input.
 * It returns a function that installs the new state. That function cannot fail and does no work per message, document
 * or task. If it is never called, no timer is left running.
 */
export type ServerState = Readonly<{ capture(): object; prepare(savedState: unknown): Steps<() => void> }>;

/**
 * Saves and loads the state of a restartable server, even during an outage. After `detach`, restart faults no longer
 * affect the server, and a server that is down stays down.
 */
export type Restartable = ServerState &
  Readonly<{ save(): object; load(savedState: unknown): void; detach(): void }>;

type Outage = {
  /** The state to restore when the outage ends. */
  kept: object;
  /** Resolves when the server's connections are closed. */
  readonly down: Promise<void>;
  isDown: boolean;
  cancel: Cancel;
  over?: Promise<void>;
};

/** Registers a server for restart faults. The server must still be empty. */
export function makeRestartable(
  faults: Faults | undefined,
  service: Service,
  clock: Clock,
  server: Pick<GrpcServer, 'down' | 'up' | 'isDown'>,
  state: ServerState,
  log: (line: string) => void,
): Restartable {
  const loadState = (savedState: unknown): void => runAtOnce(state.prepare(savedState))();
  const saveState = (): object => toPlain(state.capture());
  if (faults === undefined) return { ...state, save: saveState, load: loadState, detach: () => {} };
  const emptyState = saveState();
  let outage: Outage | undefined;
  let isClosed = false;

  async function restoreAndListen({ kept }: Outage): Promise<void> {
    if (isClosed) return;
    loadState(kept);
    outage = undefined;
    await server.up();
  }

  /** Ends the outage exactly once. If the service is still going down, it waits for that first. */
  function endOutage(currentOutage: Outage): Promise<void> {
    currentOutage.cancel();
    currentOutage.over ??= currentOutage.isDown
      ? restoreAndListen(currentOutage)
      : currentOutage.down.then(() => restoreAndListen(currentOutage));
    return currentOutage.over;
  }

  const faultTarget: FaultTarget = {
    clock,
    async restart({ state: statePolicy, downMs }: RestartSpec) {
      if (outage !== undefined) throw new PlanError(`service is "${service}", which is down`);
      const stateToRestore = statePolicy === 'kept' ? saveState() : emptyState;
      const newOutage: Outage = {
        kept: stateToRestore,
        down: server.down(),
        isDown: false,
        cancel: () => {},
      };
      outage = newOutage;
      // Clears the state immediately, so that no work becomes due during the outage.
      loadState(emptyState);
      if (downMs === 0) return endOutage(newOutage);
      newOutage.cancel = clock.after(downMs, () => {
        endOutage(newOutage).catch((error: unknown) =>
          log(`${service} did not come up again: ${String(error)}`),
        );
      });
      await newOutage.down;
      newOutage.isDown = true;
    },
    // Even if no simulated outage is active, the server may be down because its port was in use when it tried to listen
    // again.
    up: () => (outage === undefined ? server.up() : endOutage(outage)),
  };
  const detachTarget = faults.attach(service, faultTarget);
  const prepareState: ServerState['prepare'] = function* (savedState) {
    const installState = yield* state.prepare(savedState);
    return () => {
      // The server may have been closed while the state was built.
      if (isClosed) return;
      installState();
      if (outage === undefined) return;
      outage.kept = saveState();
      loadState(emptyState);
    };
  };
  return {
    save: () => outage?.kept ?? saveState(),
    capture: () => outage?.kept ?? state.capture(),
    prepare: prepareState,
    load: (savedState) => runAtOnce(prepareState(savedState))(),
    detach() {
      isClosed = true;
      outage?.cancel();
      detachTarget();
    },
  };
}
