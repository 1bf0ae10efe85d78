import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError, storeUnavailable, TransientError } from '../core/errors.ts';
import { type LogFields, silent } from '../core/log.ts';
import { deadLetter, retry } from '../core/outcome.ts';
import { logTaskFailure } from './task-response.ts';

test('only a fault of the deployment logs the event that opens an alert', () => {
  const errors: unknown[] = [];
  const log = {
    ...silent,
    error: (text: string, fields?: LogFields) => void errors.push(fields?.['event'] ?? text),
  };
  logTaskFailure(retry(storeUnavailable('down')), log);
  logTaskFailure(retry(new TransientError('PUBLISH_DENIED', 'denied')), log);
  logTaskFailure({ ...deadLetter(new PermanentError('BAD', 'bad')), published: true }, log);
  assert.deepEqual(errors, ['deployment_fault', 'The task was dead-lettered.']);
});
