import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { judgeNotices } from './notice-model.ts';
import { noticePrograms } from './notice-programs.ts';
import { runNoticeProgram } from './run-notice-program.ts';

test('L15, L16, L17, L18: a notice stops only outdated reminders, in any order of deliveries', async () => {
  await fc.assert(
    fc.asyncProperty(noticePrograms, async (program) =>
      assert.deepEqual(judgeNotices(program, await runNoticeProgram({}, program)), []),
    ),
    { numRuns: byDepth(200, 10_000), seed: SEED },
  );
});
