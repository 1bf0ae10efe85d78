import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

/** The blocked addresses are on loopback too, so that nothing leaves the machine if the preload is broken. */
const PROGRAM = `const net = require('node:net');
const server = net.createServer().listen(0, async () => {
  const { address, port } = server.address();
  const attempts = [
    async () => void net.connect(port, '127.0.0.2'),
    async () => void net.connect({ port, host: '::1' }),
    () => require('node:dns').promises.lookup('127.0.0.2'),
  ];
  const codes = await Promise.all(attempts.map((attempt) => attempt().catch(({ code }) => code)));
  process.stdout.write([address, ...codes].join(), () => process.exit());
});`;

test('a program with the preload listens on and connects to 127.0.0.1 only', () => {
  const args = [
    '--import',
    import.meta.resolve('./loopback-preload.ts'),
    '--input-type=commonjs',
    '-e',
    PROGRAM,
  ];
  assert.equal(
    execFileSync(process.execPath, args, { encoding: 'utf8' }),
    '127.0.0.1,ENETUNREACH,ENETUNREACH,ENETUNREACH',
  );
});
