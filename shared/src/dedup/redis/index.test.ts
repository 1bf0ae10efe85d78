import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import type { PeerCertificate } from 'node:tls';
import { request } from '../../contracts/dedup/store.ts';
import { redisClaims, redisTls } from './index.ts';

test('redisTls accepts a certificate only if an alternative name or the common name is the host', () => {
  const check = redisTls('rediss://127.0.0.1:6378').tls?.checkServerIdentity;
  assert.ok(check);
  const errorFor = (subjectaltname: string, subject: object) =>
    check('127.0.0.1', { subject, subjectaltname } as PeerCertificate);
  assert.equal(errorFor('IP Address:127.0.0.1', { CN: 'redis' }), undefined);
  assert.equal(errorFor('DNS:redis.example', { CN: '127.0.0.1' }), undefined);
  for (const subject of [{ CN: '127.0.0.10' }, {}])
    assert.match(String(errorFor('IP Address:127.0.0.10', subject)), /does not match/);
});

test('a malformed reply from Redis neither grants a claim nor reports a duplicate', async () => {
  for (const reply of ['1', [], ['1', '2'], [['unknown']]]) {
    const run = async () => reply;
    const client = Object.assign(new EventEmitter(), { status: 'ready', evalsha: run, eval: run });
    await assert.rejects(redisClaims(client).claim(request()), { code: 'STORE_UNAVAILABLE' });
  }
});
