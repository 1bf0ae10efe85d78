/**
 * HTTP agents for the stack's outgoing requests, such as pushes and tasks. They only connect to this machine unless
 * configured otherwise.
 *
 * An idle connection is closed well before a target would close it (Node does after 5 s, other servers after 2 s).
 * Otherwise a request could fail because a healthy target closes the connection at that moment, and its retry might
 * wait on a frozen clock.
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
