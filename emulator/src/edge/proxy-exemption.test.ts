import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { proxyExemption } from './proxy-exemption.ts';
import { DEAD_PROXY, folder, run } from '../stack/cli-fixture.ts';

const { https_proxy } = DEAD_PROXY;

test('sets nothing without a proxy variable that gRPC reads', () => {
  assert.deepEqual(proxyExemption({ HTTPS_PROXY: https_proxy, no_proxy: 'localhost' }), {});
});

test('sets nothing if no_proxy covers 127.0.0.1', () => {
  for (const no_proxy of ['a,127.0.0.1', '127.0.0.0/8', '127.0.0.1/32', '127.0.0.1/8', '0.0.0.0/0'])
    assert.deepEqual(proxyExemption({ https_proxy, no_proxy }), {}, no_proxy);
});

test('extends a list in which gRPC does not find 127.0.0.1', () => {
  for (const list of ['.corp.example', '*', 'a, 127.0.0.1', '127.0.0.0/32', '10.0.0.0/8', '127.0.0.0/99'])
    for (const proxy of ['grpc_proxy', 'https_proxy', 'http_proxy'])
      for (const name of ['no_proxy', 'no_grpc_proxy'])
        assert.deepEqual(proxyExemption({ [proxy]: https_proxy, [name]: list }), {
          no_grpc_proxy: `${list},localhost,127.0.0.1`,
        });
});

test('the emulator applies a seed behind a proxy, and passes the exemption to its command', async (t) => {
  const seed = folder(t)('seed.json');
  writeFileSync(seed, '{"topics":{"orders":{}}}');
  const command = [process.execPath, '-p', 'process.env.no_grpc_proxy'];
  const emulator = run(t, ['--port-base', '0', '--seed', seed, '--', ...command], DEAD_PROXY);
  assert.equal(await emulator.ended, 0, emulator.err());
  assert.match(emulator.out(), /^localhost,127\.0\.0\.1$/m);
});
