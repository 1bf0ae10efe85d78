import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { SCHEMA_FILE, schemaText } from './schema.ts';

test('the JSON Schema matches the config model', () => {
  assert.ok(readFileSync(SCHEMA_FILE, 'utf8') === schemaText(), 'It is stale. Run "npm run generate".');
});
