/**
 * Records stack.json: the saved state of release 65754f7's local stack after its functions were killed in mid-work.
 *
 *   node --conditions=source proofs/releases/65754f7/stored/record-stack.ts CHECKOUT [STEPS]
 *
 * Each step publishes seven messages (default 6 steps). The first half of the steps completes before the rest is sent.
 */
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import {
  publish,
  STACK_START,
  trafficBefore,
  upTo,
} from '../../../src/compatibility/stored/format-1-traffic.ts';

const [checkout, size = '6'] = process.argv.slice(2);
if (checkout === undefined) throw new Error('Pass the path of a checkout of release 65754f7.');
const { startToolkit } = createRequire(resolve(checkout, 'package.json'))('pubsub-guarantees-emulator');

const stack = await startToolkit({ state: { version: 1, now: STACK_START } });
try {
  const steps = upTo(Number(size)).map(trafficBefore);
  await publish(stack, steps.slice(0, steps.length / 2));
  await stack.clock.advance(10_000);
  await publish(stack, steps.slice(steps.length / 2));
  const hasOpenClaim = (): boolean => JSON.stringify(stack.save().firestore).includes('"claimed"');
  for (let turn = 0; turn < 5_000 && !hasOpenClaim(); turn += 1) await setTimeout(1);
  await stack.functions.kill();
  if (!hasOpenClaim()) throw new Error('The functions were not killed in mid-work. Run the recorder again.');
  const recorded = { steps: steps.length, state: stack.save() };
  writeFileSync(new URL('stack.json', import.meta.url), `${JSON.stringify(recorded, null, 1)}\n`);
} finally {
  await stack.close();
}
