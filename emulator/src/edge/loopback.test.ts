import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loopbackLookup, checkRemoteTarget } from './loopback.ts';

test('remoteTarget accepts loopback IP addresses in any notation and rejects other IP addresses', () => {
  for (const url of [
    'http://127.0.0.1:1/',
    'http://127.8.8.8/',
    'http://[::1]/',
    'http://[::ffff:127.0.0.1]/',
    'http://0x7f.1/',
  ]) {
    assert.equal(checkRemoteTarget(new URL(url)), undefined, url);
  }
  for (const url of [
    'http://10.0.0.1/',
    'http://0.0.0.0/',
    'http://169.254.169.254/',
    'http://[::]/',
    'http://[fe80::1]/',
    'http://[::ffff:10.0.0.1]/',
    'http://2130706434.1/',
  ]) {
    if (URL.canParse(url))
      assert.match(
        checkRemoteTarget(new URL(url)) ?? '',
        /is not an address of this machine\. Expected: /,
        url,
      );
  }
});

test('loopbackLookup accepts a host name only if it resolves to loopback addresses', async () => {
  const resolved = (name: string, all: boolean) =>
    new Promise((resolve) => {
      loopbackLookup(name, { all }, (error, address) => resolve(error?.message ?? address));
    });
  assert.ok(['127.0.0.1', '::1'].includes(String(await resolved('localhost', false))));
  assert.ok(Array.isArray(await resolved('localhost', true)));
  // An IP address resolves to itself, which stands in for a DNS response here.
  assert.match(
    String(await resolved('192.0.2.1', false)),
    /^192\.0\.2\.1 \(192\.0\.2\.1\) is not an address/,
  );
  assert.match(String(await resolved('192.0.2.1', true)), /is not an address of this machine/);
});
