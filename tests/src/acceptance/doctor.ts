/** Waits until a new deployment is healthy. Its grants and indexes take minutes to become effective. */
import { summarizeFindings } from '#shared/desk/actions/diagnosis.ts';
import { serviceOf } from '#shared/desk/core/services.ts';
import { diagnose, type Diagnosis, hasPassed } from '#shared/desk/diagnosis/doctor.ts';
import type { Clients } from './clients.ts';
import { poll, WAITS } from './poll.ts';
import { probe } from './releases.ts';
import type { Run } from './steps.ts';

export async function waitForDoctor({ desk, config }: Clients, { signal, print }: Run): Promise<string> {
  let findings: Diagnosis['findings'] = [];
  const list = (): string =>
    [
      summarizeFindings(findings),
      ...findings
        .filter(({ status }) => status !== 'ok')
        .map(({ status, check, text }) => `${status} ${check}: ${text}`),
    ].join('\n');
  const isHealthy = async (): Promise<boolean> => {
    const diagnosis = await diagnose(desk);
    ({ findings } = diagnosis);
    if (!hasPassed(diagnosis)) print(`  Not yet: ${summarizeFindings(findings)}. ${findings[0]?.text}`);
    return hasPassed(diagnosis);
  };
  await poll(() => `the doctor to pass: ${list()}`, isHealthy, {
    limitMs: WAITS.doctorMs,
    intervalMs: 20_000,
    signal,
  });
  // A probe needs the return topics and the worker of Desk.
  if (config.desk === false) return `Checks: ${list()}`;
  return `Every function and service handled a probe. Checks: ${list()}\n${await probeFunctions(desk)}`;
}

/**
 * Probes each consumer, because the demo's events reach neither the saga function, the services nor Desk's worker. Skips
 * the subscriber that pulls, which has no running program.
 */
async function probeFunctions(desk: Clients['desk']): Promise<string> {
  const functions = desk.description.functions.filter(
    ({ kind, consumer }) => kind !== 'subscriber' || serviceOf(desk.description, consumer),
  );
  const probes = functions.map(async ({ consumer }) => probe(desk, consumer));
  return (await Promise.all(probes)).join('\n');
}
