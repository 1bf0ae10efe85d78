/**
 * Simulates a service restart. It destroys the connections, closes the port for a while and then restores or discards
 * the state. Pushes and dispatches in flight get no response.
 *
 * A service that is down does no work. A save during the outage returns the state that it will restart with, and a load
 * replaces that state.
 */
import type { Cancel, Clock } from '../clock.ts';
import type { GrpcServer } from '../edge/grpc-server.ts';
import { toPlain } from '../large-json.ts';
import { runAtOnce, type Steps } from '../steps.ts';
import { PlanError } from './checked.ts';
import type { FaultTarget, Faults } from './faults.ts';
import type { RestartSpec, Service } from './plan.ts';

/**
 * The state of a server. `capture` takes it as it is at this moment, with iterators for its long lists (large-json.ts):
 * they give the same whenever they are read. `prepare` builds a saved state beside the current one, which it does not change,
 * and throws an error of one line when something in it is not understood. Its result puts the state in place: that does not
 * fail, and does no work for each message, document or task. A result that is dropped leaves no timer behind.
 */
export type State = Readonly<{ capture(): object; prepare(saved: unknown): Steps<() => void> }>;

/** The state as others see it; `detach` takes the server out of reach of faults: one that is down stays down. */
export type Restartable = State & Readonly<{ save(): object; load(saved: unknown): void; detach(): void }>;

type Outage = {
  /** What it comes back with. */
  kept: object;
  /** Resolves when its connections are gone. */
  readonly down: Promise<void>;
  isDown: boolean;
  cancel: Cancel;
  over?: Promise<void>;
};

/** Lets faults restart the server, which holds nothing yet. */
export function restartable(
  faults: Faults | undefined,
  service: Service,
  clock: Clock,
  server: Pick<GrpcServer, 'down' | 'up' | 'isDown'>,
  state: State,
  log: (line: string) => void,
): Restartable {
  const load = (saved: unknown): void => runAtOnce(state.prepare(saved))();
  const save = (): object => toPlain(state.capture());
  if (faults === undefined) return { ...state, save, load, detach: () => {} };
  const empty = save();
  let outage: Outage | undefined;
  let closed = false;

  async function comeUp({ kept }: Outage): Promise<void> {
    if (closed) return;
    load(kept);
    outage = undefined;
    await server.up();
  }

  /** However often it is asked for, it ends once: at once, unless the service is still going down. */
  function end(ending: Outage): Promise<void> {
    ending.cancel();
    ending.over ??= ending.isDown ? comeUp(ending) : ending.down.then(() => comeUp(ending));
    return ending.over;
  }

  const target: FaultTarget = {
    clock,
    async restart({ state: fate, downMs }: RestartSpec) {
      if (outage !== undefined) throw new PlanError(`service is "${service}", which is down`);
      const kept = fate === 'kept' ? save() : empty;
      const begun: Outage = { kept, down: server.down(), isDown: false, cancel: () => {} };
      outage = begun;
      // At once, so that nothing falls due in between.
      load(empty);
      if (downMs === 0) return end(begun);
      begun.cancel = clock.after(downMs, () => {
        end(begun).catch((error: unknown) => log(`${service} did not come up again: ${String(error)}`));
      });
      await begun.down;
      begun.isDown = true;
    },
    // It may also have found its port taken.
    up: () => (outage === undefined ? server.up() : end(outage)),
  };
  const detach = faults.attach(service, target);
  const prepare: State['prepare'] = function* (saved) {
    const apply = yield* state.prepare(saved);
    return () => {
      // The server may have been closed while the state was built.
      if (closed) return;
      apply();
      if (outage === undefined) return;
      outage.kept = save();
      load(empty);
    };
  };
  return {
    save: () => outage?.kept ?? save(),
    capture: () => outage?.kept ?? state.capture(),
    prepare,
    load: (saved) => runAtOnce(prepare(saved))(),
    detach() {
      closed = true;
      outage?.cancel();
      detach();
    },
  };
}
