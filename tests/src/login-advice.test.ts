import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PubSub } from '@google-cloud/pubsub';
import { classifyServiceError } from '#shared/core/faults.ts';
import { textWithAdvice } from '#shared/google/pubsub-start.ts';

/** grpc-js reports the token service's HTTP status as the code. */
const EXPIRED = Object.assign(new Error('Getting metadata from plugin failed with error: invalid_grant'), {
  code: 400,
});
const LOGIN = /gcloud auth application-default login/;
const clientOf = (projectId: string) => ({ projectId, isEmulator: false }) as PubSub;

test("each service's error about an expired login names the command that logs in", () => {
  assert.match(textWithAdvice(EXPIRED, clientOf('shop')), LOGIN);
  assert.match(classifyServiceError('firestore', EXPIRED).text, LOGIN);
  assert.match(classifyServiceError('cloudTasks', EXPIRED).text, LOGIN);
});

test('the login advice names GOOGLE_CLOUD_PROJECT only if the client has no project', () => {
  assert.match(textWithAdvice(new Error('No project.'), clientOf('{{projectId}}')), /GOOGLE_CLOUD_PROJECT/);
  assert.doesNotMatch(textWithAdvice(EXPIRED, clientOf('shop')), /GOOGLE_CLOUD_PROJECT/);
});
