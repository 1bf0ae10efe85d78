/** Stands between the programs and `guarded`, so that a test can wrap the middleware that they build. */
import type { Middleware } from '#shared/core/handler.ts';
import { guarded as realGuarded } from '#shared/guarded.ts';
import { STAGE_OPTIONS, type StageOption } from '#shared/stages.ts';

export type Wrapper = (middleware: Middleware, stage: StageOption) => Middleware;

let wrapper: Wrapper | undefined;

/** Applies `wrap` to the stages of every consumer that starts during `run`. Calls must not overlap. */
export async function withWrapper<Result>(wrap: Wrapper, run: () => Promise<Result>): Promise<Result> {
  wrapper = wrap;
  try {
    return await run();
  } finally {
    wrapper = undefined;
  }
}

export const guarded: typeof realGuarded = (handler, options) => {
  const stages = STAGE_OPTIONS.flatMap((stage) =>
    wrapper && options[stage] ? [[stage, wrapper(options[stage], stage)]] : [],
  );
  return realGuarded(handler, { ...options, ...Object.fromEntries(stages) });
};
