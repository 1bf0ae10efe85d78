import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readManifest } from '../npm/root-manifest.ts';
import { OLDEST } from './versions.ts';

test('the oldest tested versions are the lower bounds of the peer ranges', () => {
  const { peerDependencies = {} } = readManifest('shared');
  for (const [name, version] of Object.entries(OLDEST))
    assert.equal(peerDependencies[name]?.split(' || ')[0], `^${version}`, name);
});
