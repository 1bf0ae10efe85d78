/** Compares the calls that the stand-in has recorded with Google's discovery documents. */
import assert from 'node:assert/strict';
import { assertRequestDescribed } from '../../../../tests/src/desk/discovery.ts';
import type { GoogleApis } from './server.ts';

/** Asserts that Google describes each call's method, path, query and body. The error lists every mismatch. */
export function assertCallsDescribed(calls: GoogleApis['calls']): void {
  assert.ok(calls.length > 0, 'no call was recorded');
  const problems = new Set<string>();
  for (const { api, version, method, path, query, body, upload } of calls) {
    // A function's source goes to a signed URL, which is not part of an API.
    if (path === 'upload') continue;
    // The recorded path is decoded, but an object's name is one segment.
    const encoded = path
      .replace(/(?<=^b\/[^/]+\/o\/).+/, encodeURIComponent)
      // firestore.proto also binds these methods to the root, but the discovery document has only one path for each.
      .replace(/\/documents(?=:(runQuery|listCollectionIds)$)/, '/documents/collection/document');
    const hasBody = upload === undefined && Object.keys(body).length > 0;
    try {
      assertRequestDescribed({ api, version, method, path: encoded, query, ...(hasBody && { body }) });
    } catch (error) {
      if (!(error instanceof assert.AssertionError)) throw error;
      problems.add(error.message);
    }
  }
  assert.deepEqual([...problems], []);
}
