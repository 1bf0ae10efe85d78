/** Writes one deduplication claim with the function's client, to test a store over TLS. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** A program that takes one claim with the function's client and prints the result. */
const CLAIMS = `
  const { readConfig } = await import(process.env.FUNCTIONS + '/config/index.ts');
  const { connectClaimServer } = await import(process.env.FUNCTIONS + '/clients/claim.ts');
  const said = [];
  const log = { info() {}, error() {}, warn: (text, fields) => said.push(fields?.error ?? text) };
  const config = readConfig(process.env, 'dedup');
  const { claims } = await connectClaimServer(config, config.dedup, log, new AbortController().signal);
  const request = { key: crypto.randomUUID(), owner: 'o', fingerprint: 'f', messageId: '1', leaseMs: 60000, retentionMs: 90000, mayTakeOver: true };
  const answer = await claims.claim(request).then(({ kind }) => kind, (error) => error.code + ' | ' + error.message);
  console.log([answer, ...new Set(said)].join(' | '));
  process.exit(0);
`;

/**
 * Takes a claim in a child process that has only these variables. Returns `claimed`, or the error code with its message
 * and the logged warnings.
 */
export async function claimWith(variables: Readonly<Record<string, string>>): Promise<string> {
  const env = { ...variables, FUNCTIONS: fileURLToPath(new URL('../../../functions/src', import.meta.url)) };
  const args = ['--conditions=source', '--input-type=module', '-e', CLAIMS];
  const { stdout } = await run(process.execPath, args, { env, timeout: 240_000 });
  return stdout.trim();
}
