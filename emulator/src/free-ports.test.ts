import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { freePort, freePorts } from './free-ports.ts';

test('freePorts never returns the same port twice, within a call or across calls', async () => {
  const ports = [...(await freePorts(100)), ...(await freePorts(100)), await freePort()];
  assert.equal(new Set(ports).size, 201);
});

test('freePorts returns usable ports below the ephemeral port range', async (t) => {
  for (const port of await freePorts(3)) {
    assert.ok(port >= 1_024 && port < 32_768, String(port));
    const server = createServer().listen(port, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
  }
});

test('freePort in another process skips a port that is reserved but not yet listening', async () => {
  const port = await freePort();
  // Force the other process to try the same port first.
  const program = `
    const { freePort } = await import(${JSON.stringify(new URL('./free-ports.ts', import.meta.url))});
    const [random, draws] = [Math.random, [${(port - 20_000 + 0.5) / 12_000}]];
    Math.random = () => draws.pop() ?? random();
    process.stdout.write(String(await freePort()));`;
  const other = Number(execFileSync(process.execPath, ['--input-type=module', '--eval', program]));
  assert.ok(other >= 20_000 && other !== port, `${other} beside ${port}`);
});
