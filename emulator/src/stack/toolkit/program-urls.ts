/** Gives each program of a stack a URL, which it keeps for as long as the stack runs. */
import { assertFree } from '../../edge/grpc-server.ts';
import { freePort } from '../../free-ports.ts';
import { LISTENERS } from '../../services.ts';
import type { LocalTopology, ProgramUrls } from './topology.ts';

/**
 * Returns a function that resolves to the URLs of a topology's programs. Their ports follow the servers' ports, and a
 * `portBase` of 0 means free ports. The programs in `chosenPorts` get those ports instead.
 */
export function createUrlAssigner(
  portBase = 0,
  chosenPorts: Readonly<Record<string, number>> = {},
): (topology: LocalTopology) => Promise<ProgramUrls> {
  // The republisher, the functions and the services cannot share a name.
  const ports = new Map(Object.entries(chosenPorts));
  let nextPort = portBase + LISTENERS.length;
  const takePort = async (): Promise<number> => {
    if (portBase === 0) return freePort();
    await assertFree(nextPort);
    return nextPort++;
  };
  const urlOf = async (name: string): Promise<string> => {
    if (!ports.has(name)) ports.set(name, await takePort());
    return `http://127.0.0.1:${ports.get(name)}`;
  };
  const urlsOf = async (programs: readonly Readonly<{ name: string }>[]): Promise<Record<string, string>> => {
    const urls: Record<string, string> = {};
    // One at a time, so that the ports follow the order of the file and an error names the lowest busy port.
    for (const { name } of programs) urls[name] = await urlOf(name);
    return urls;
  };
  return async ({ functions, services }) => ({
    republisher: await urlOf('republisher'),
    functions: await urlsOf(functions),
    services: await urlsOf(services),
  });
}
