import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_DOCUMENTS } from '../../../../tests/src/desk/discovery.ts';
import { assertCallsDescribed } from './described-calls.ts';

const CALL = {
  api: 'run',
  version: 'v2',
  method: 'PATCH',
  path: 'projects/p/locations/l/services/api',
  query: new URLSearchParams('forceNewRevision=true&alt=json'),
  body: { launch_stage: 'GA', template: { scaling: null } },
  origin: '',
  status: 200,
};

test('a call with an unknown method, path, parameter, field or value is reported', {
  skip: NO_DOCUMENTS,
}, () => {
  assertCallsDescribed([CALL]);
  for (const [change, message] of [
    [{ method: 'PUT' }, /has no method PUT/],
    [{ path: 'projects/p/services/api' }, /has no method PATCH/],
    [{ query: new URLSearchParams('force=true') }, /force is not described/],
    [{ body: { template: { image: 'api' } } }, /template\.image is not described/],
    [{ body: { launchStage: 'NEW' } }, /cannot be NEW/],
  ] as const) {
    assert.throws(() => {
      assertCallsDescribed([{ ...CALL, ...change }]);
    }, message);
  }
});
