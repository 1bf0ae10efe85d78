/** A running revision keeps its variables, so the compressed form of 0.4.0 must stay readable. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { readDeployedSettings } from '#shared/app/settings.ts';
import { parseDescription } from '#shared/desk/core/description.ts';

const SETTINGS = {
  version: 1,
  project: 'shop',
  firestore: { database: 'shop', prefix: 'shop' },
  subscribers: {},
  functions: [],
};
const VALUE = `{"version":3,"gzip":"${gzipSync(JSON.stringify(SETTINGS)).toString('base64')}"}`;

test('the library reads a PUBSUB_GUARANTEES that is compressed as version 3', () =>
  assert.equal(readDeployedSettings({ PUBSUB_GUARANTEES: VALUE })?.project, 'shop'));

test('Desk reads a description that is compressed as version 3', () =>
  assert.equal(parseDescription(VALUE).project, 'shop'));
