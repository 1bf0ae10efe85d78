/**
 * HTTP agents for the stack's outgoing requests, such as pushes and tasks. They only connect to this machine unless
 * configured otherwise.
 *
 * The agents close an idle connection well before the target server would (after 5 s in Node, 2 s in other servers).
 * Otherwise the target could close a connection just as a request is sent. That request would fail, and its retry would
 * not run while the stack's clock is frozen.
 */
import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { loopbackLookup } from './loopback.ts';

const IDLE_TIMEOUT_MS = 1_000;

/** Returns one agent per URL protocol. The caller must destroy them. */
export function sendingAgents(allowsRemoteTargets: boolean): Readonly<Record<'http:' | 'https:', Agent>> {
  // The timeout only affects idle connections.
  const options = {
    keepAlive: true,
    timeout: IDLE_TIMEOUT_MS,
    ...(!allowsRemoteTargets && { lookup: loopbackLookup }),
  };
  return { 'http:': new Agent(options), 'https:': new TlsAgent(options) };
}
