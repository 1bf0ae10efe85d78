/**
 * Runs a proxy that counts the billable operations sent to the given Firestore port, until standard input closes. A GET
 * on its control port returns and resets the totals. The process crashes if a client calls a Firestore method whose
 * price is unknown.
 */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { relayTo } from '../once-firestore/relay.ts';
import { added, billed, NONE } from './billed-operations.ts';

const [target = 0] = process.argv.slice(2).map(Number);
let sum = NONE;
const relay = await relayTo(target, 0, (path) => {
  const call = billed(path ?? '');
  return { ...call, ended: () => void (sum = added(sum, call.operations())) };
});
const control = createServer((_request, response) => {
  response.end(JSON.stringify({ operations: sum, calls: relay.take() }));
  sum = NONE;
});
control.listen(0, '127.0.0.1', () => {
  process.stdout.write(
    `${JSON.stringify({ port: relay.port, control: (control.address() as AddressInfo).port })}\n`,
  );
});
process.stdin.once('end', () => process.exit(0)).resume();
