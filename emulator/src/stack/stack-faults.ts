/** Fault injection for a stack. It rejects rules that could never fire. */
import type { Faults } from '../faults/index.ts';
import { PlanError } from '../faults/validators.ts';
import { parsePlan } from '../faults/parse-plan.ts';
import type { Servers } from './servers.ts';
import { SERVICE_TITLES, UnsupportedError } from '../services.ts';

export type StackFaults = Pick<
  Faults,
  'set' | 'clear' | 'plan' | 'fired' | 'log' | 'dropped' | 'restart' | 'attachCaller'
>;

/**
 * Wraps `faults` so that `set` rejects rules that could never fire. It throws PlanError for a service that is not
 * running, and UnsupportedError for a service on an external emulator.
 */
export function stackFaults(faults: Faults, servers: Servers): Faults {
  return {
    ...faults,
    set(plan) {
      assertFaultsSupported(servers, plan);
      faults.set(plan);
    },
  };
}

/** Validates a plan against the running services, as `set` does, without applying it. */
export function assertFaultsSupported(servers: Servers, plan: unknown): void {
  for (const [index, { service }] of parsePlan(plan).rules.entries()) {
    const server = servers[service];
    const errorPrefix = `rules[${index}].service is "${service}"`;
    if (server === undefined) throw new PlanError(`${errorPrefix}, which this stack does not run.`);
    if (server.own === undefined) {
      throw new UnsupportedError(
        `${errorPrefix}, but ${SERVICE_TITLES[service]} runs on an external emulator, which does not support faults.`,
      );
    }
  }
}
