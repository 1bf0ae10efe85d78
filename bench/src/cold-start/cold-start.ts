/**
 * Measures each packaged function, the republisher and a pushed service from the start of the process to the first
 * response, against a hand-written program that does the same.
 *
 * The packages come from `npm run package`. They load third-party packages from the repository's node_modules, which
 * has the same versions as their lock files.
 *
 * The service's control loads only the Firestore and authentication clients. The service also loads the toolkit, the
 * cron parser and the Pub/Sub client with its OpenTelemetry packages. Noise moves its ratio by about 0.1, so the manual
 * has the median of three runs of 11 rounds.
 */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { seedFrom, startStack, systemClock } from 'pubsub-guarantees-emulator';
import { createTokenSigner } from '../../../emulator/src/identity.ts';
import { AUDIENCE, CALLER, QUEUE, serveKeys, stackEnvironment } from '../app/environment.ts';
import { compare } from '../app/program.ts';
import { evenRounds } from '../alternate.ts';
import { buildPrograms, programPath } from '../build-programs.ts';
import { limits } from '../limits.ts';
import { median } from '../median.ts';
import { startRedisIfInstalled } from '../servers/redis.ts';
import { type Case, cases, pushBody, SUBSCRIPTION, taskBody } from './cases.ts';
import { firstAnswer, type Server } from './first-response.ts';

const ROUNDS = 12;
const MAX_CPU_RATIO = 1.25;
const ROOT = join(import.meta.dirname, '../../..');
const FRAMEWORK = join(
  dirname(createRequire(import.meta.url).resolve('@google-cloud/functions-framework')),
  'main.js',
);
const SEED = {
  topics: { incoming: { subscriptions: [SUBSCRIPTION] }, out: {}, 'dead-letters': {} },
  queues: [QUEUE],
};

/** The targets that the command line can select. */
export const COLD_START_PARTS = [...new Set(cases(undefined, {}).map(({ target }) => target))];

export async function coldStart(
  print: (line: string) => void,
  size: number,
  parts: readonly string[],
): Promise<object> {
  const rounds = evenRounds(ROUNDS * size);
  await promisify(execFile)(process.execPath, ['--conditions=source', join(ROOT, 'packaging/src/cli.ts')]);
  await buildPrograms();
  const stack = await startStack({ seed: seedFrom(SEED), appEngine: 'http://127.0.0.1:9' });
  const redis = await startRedisIfInstalled(print);
  const signer = createTokenSigner(systemClock());
  const token = signer.token({ audience: AUDIENCE, email: CALLER });
  const keys = await serveKeys(signer.jwks());
  const common = {
    ...stackEnvironment(stack.addresses),
    TARGET_TOPIC: 'out',
    DEAD_LETTER_TOPIC: 'dead-letters',
  };
  const { atMost, missed } = limits(print);
  const figures: Record<string, object> = {};
  try {
    for (const each of cases(redis?.port, keys.environment).filter(({ target }) => parts.includes(target))) {
      const wallTimesMs = { ours: [] as number[], control: [] as number[] };
      const start = (side: 'ours' | 'control', path: string) => async (): Promise<number> => {
        const env = { ...common, ...each.env };
        const { wallMs, cpuMs } = await firstAnswer({
          args: argsOf(each, path),
          env,
          first: await requestOf(each, token),
        });
        wallTimesMs[side].push(wallMs);
        return cpuMs;
      };
      const cpu = await compare(
        rounds,
        start('ours', pathOf(each)),
        start('control', programPath(each.control)),
      );
      const [ours, control] = Object.values(wallTimesMs).map((times) => Math.round(median(times.slice(1))));
      const text = `${each.name}: responds after ${ours} ms, the control after ${control} ms; CPU ${cpu.oursMs} ms ÷ ${cpu.controlMs} ms`;
      atMost(text, cpu.ratio, MAX_CPU_RATIO);
      figures[each.name] = { cpu, wallMs: { ours, control } };
    }
    return { rounds, ...figures, missed: missed() };
  } finally {
    keys.close();
    await redis?.close();
    await stack.close();
  }
}

function pathOf({ target }: Case): string {
  if (target === 'service') return programPath('app-subscriber');
  return join(ROOT, target === 'republisher' ? 'build/republisher/index.js' : 'build/functions');
}

const argsOf = ({ target }: Case, path: string): readonly string[] =>
  target === 'service' || target === 'republisher'
    ? [path]
    : [FRAMEWORK, `--target=${target}`, `--source=${path}`, '--signature-type=http'];

async function requestOf(each: Case, token: string): Promise<Server['first']> {
  const unique = randomUUID();
  if (each.target === 'republisher')
    return {
      path: '/republish',
      headers: { 'X-AppEngine-QueueName': 'delay-queue' },
      body: await taskBody(unique),
    };
  const push = { path: '/', headers: { 'content-type': 'application/json' }, body: pushBody(each, unique) };
  if (each.target !== 'service') return push;
  const headers = { ...push.headers, authorization: `Bearer ${token}` };
  return { ...push, path: `/?subscription=${SUBSCRIPTION}`, headers };
}
