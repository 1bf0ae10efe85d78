import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deriveRootFields, readManifest } from './root-manifest.ts';

const [library, emulator] = [readManifest('shared'), readManifest('emulator')];

test('the root manifest has the exports, files and dependencies of both packages', () => {
  const root = readManifest('.');
  for (const [field, value] of Object.entries(deriveRootFields(library, emulator)))
    assert.deepEqual(root[field], value, `"${field}" in package.json is out of date. Run npm run generate.`);
});

test('deriveRootFields rejects conflicting versions of a dependency', () => {
  const other = { ...emulator, dependencies: { yaml: '1.0.0' } };
  assert.throws(
    () => deriveRootFields(library, other),
    /The library needs yaml \S+, but the emulator needs 1\.0\.0/,
  );
});

test('the emulator package has gRPC and Google’s clients as ranged dependencies, not peers', () => {
  for (const name of ['@grpc/grpc-js', 'google-gax', '@google-cloud/pubsub', '@google-cloud/firestore']) {
    assert.match(emulator.dependencies?.[name] ?? '', /^\^/, name);
    assert.equal(emulator.peerDependencies?.[name], undefined, name);
  }
});
