import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shutdownLimits } from './shutdown.ts';

for (const [platform, appEngine, graceMs] of [
  ['App Engine', { queues: ['delay-queue'] }, 2_000],
  ['Cloud Run', false, 10_000],
] as const) {
  test(`the shutdown uses most of the ${graceMs} ms that ${platform} allows, and no more`, () => {
    const { finishMs, respondMs } = shutdownLimits({ callers: { appEngine } });
    assert.ok(finishMs + respondMs < graceMs && finishMs + respondMs > graceMs / 2);
  });
}
