import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { freePort, freePorts } from './free-ports.ts';

test('no port is given twice, whether they are asked for together or one after the other', async () => {
  const ports = [...(await freePorts(100)), ...(await freePorts(100)), await freePort()];
  assert.equal(new Set(ports).size, 201);
});

test('servers can listen on them, and no system hands them out by itself', async (t) => {
  for (const port of await freePorts(3)) {
    assert.ok(port >= 1_024 && port < 32_768, String(port));
    const server = createServer().listen(port, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
  }
});

test('another process is not given a port whose server has not started yet', async () => {
  const port = await freePort();
  // The first draw of the other process is that very port.
  const program = `
    const { freePort } = await import(${JSON.stringify(new URL('./free-ports.ts', import.meta.url))});
    const [random, draws] = [Math.random, [${(port - 20_000 + 0.5) / 12_000}]];
    Math.random = () => draws.pop() ?? random();
    process.stdout.write(String(await freePort()));`;
  const other = Number(execFileSync(process.execPath, ['--input-type=module', '--eval', program]));
  assert.ok(other >= 20_000 && other !== port, `${other} beside ${port}`);
});
