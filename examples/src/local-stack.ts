/**
 * Connects the examples to the local stack. Google's clients retry for minutes if no server responds, so this module
 * checks the addresses first. It also stops an example that runs too long.
 */
import { connect } from 'node:net';

type Variable = 'PUBSUB_EMULATOR_HOST' | 'FIRESTORE_EMULATOR_HOST';

const ANSWER_MS = 2_000;
/** Much longer than any example needs. */
const LONGEST_RUN_MS = 180_000;

/** Resolves with the project ID. If the stack is unreachable, prints one line and exits with code 1. */
export async function localProject(...variables: readonly Variable[]): Promise<string> {
  for (const variable of variables) {
    const address = process.env[variable];
    if (address === undefined) end(`${variable} is not set. Set it to the host:port that npm start prints.`);
    if (!(await answers(address))) end(`No server responds at ${variable}=${address}. Is npm start running?`);
  }
  // Otherwise Google's clients search for a metadata server and warn that there is none.
  process.env['METADATA_SERVER_DETECTION'] ??= 'none';
  setTimeout(
    () => end(`The example did not finish within ${LONGEST_RUN_MS / 1_000} s.`),
    LONGEST_RUN_MS,
  ).unref();
  return process.env['GOOGLE_CLOUD_PROJECT'] ?? 'demo-project';
}

/**
 * Returns the stack's time, which may have been advanced, if LOCAL_STACK_CONTROL is set. Otherwise returns the system
 * time.
 */
export async function localTime(): Promise<number> {
  const control = process.env['LOCAL_STACK_CONTROL'];
  if (control === undefined) return Date.now();
  const answer = (await (await fetch(`${control}/clock`)).json()) as { nowMs: number };
  return answer.nowMs;
}

function answers(address: string): Promise<boolean> {
  const [host = '', port = ''] = address.split(':');
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) > 65_535) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port), timeout: ANSWER_MS });
    const settle = (isThere: boolean) => (): void => {
      socket.destroy();
      resolve(isThere);
    };
    socket.once('connect', settle(true)).once('error', settle(false));
    // In a starved process, the timeout fires before a pending connect event. Let that event run first.
    socket.once('timeout', () => setImmediate(settle(false)));
  });
}

function end(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(1);
}
