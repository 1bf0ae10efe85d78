/** Runs 145 pulling subscribers in one process from the packed packages, under Google's limit of 100 streams. */
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startProgram } from '../npm/program.ts';
import { readManifest } from '../npm/root-manifest.ts';
import { CLI, devEnvironment, outputOf, whileRunning } from '../projects/dev.ts';
import { env, installOrSkip, tarballs, temporaryFolder } from '../projects/project.ts';
import { OLDEST } from './versions.ts';

const PUBSUB = '@google-cloud/pubsub';
const MAX_MIB = 512;
/** How many messages the program publishes. */
const MESSAGES = 11;
const GUARANTEES = [
  'later: false',
  'once: true, later: false',
  'inbox: true, later: false',
  'later: true',
  'once: true, inOrder: true, later: true',
];
/** The saga has the other two subscribers. */
const NAMES = Array.from({ length: 143 }, (_, index) => `worker-${index}`);
const CONFIG = `subscribers:
  checkout: { topic: checkout, later: true }
  payments: { topic: payments }
${NAMES.map((name, index) => `  ${name}: { topic: events, ${GUARANTEES[index % GUARANTEES.length]} }`).join('\n')}
`;
const FAULTS = { rules: [{ service: 'pubsub', method: 'connect', action: { type: 'limit-streams' } }] };
const VERSIONS = { oldest: OLDEST[PUBSUB], newest: readManifest('shared').peerDependencies?.[PUBSUB] };

async function isAcknowledged(control: string | undefined): Promise<boolean> {
  const response = await fetch(`${control}/state`);
  const { pubsub } = (await response.json()) as { pubsub: { backlog: number; outstanding: number } };
  return pubsub.backlog + pubsub.outstanding === 0;
}

for (const [age, range] of Object.entries(VERSIONS)) {
  test(`145 subscribers ack their messages in under ${MAX_MIB} MiB with the ${age} client`, async (t) => {
    const cwd = temporaryFolder('many-subscribers');
    writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
    writeFileSync(join(cwd, 'pubsub-guarantees.yaml'), CONFIG);
    copyFileSync(join(import.meta.dirname, 'many-subscribers-program.ts'), join(cwd, 'program.ts'));
    const { library, emulator } = await tarballs();
    if (!(await installOrSkip(t, cwd, [['install', `${PUBSUB}@${range}`, library, emulator]]))) return;

    const dev = startProgram(t, [CLI, 'dev', '--port-base', '0'], { cwd, env });
    try {
      await whileRunning(dev, () => dev.lines.some((line) => line.startsWith('Ready.')));
      const variables = { ...env, ...devEnvironment(cwd) };
      const control = variables['LOCAL_STACK_CONTROL'];
      const response = await fetch(`${control}/faults`, { method: 'POST', body: JSON.stringify(FAULTS) });
      assert.ok(response.ok, await response.text());

      const program = startProgram(t, ['program.ts', ...NAMES], { cwd, env: variables });
      const runs = (): readonly string[] => program.lines.filter((line) => line.startsWith('handled'));
      await whileRunning(program, () => new Set(runs()).size === NAMES.length * MESSAGES, 100);
      await whileRunning(program, () => program.lines.includes('saga completed'), 100);
      await whileRunning(program, () => isAcknowledged(control), 100);
      // The program does not call `process.exit`, so it ends only if `close` ends every stream.
      void program.stop();
      const peakLine = await until(() => program.lines.find((line) => line.startsWith('peak')));

      const peakMib = Math.ceil(Number(peakLine.split(' ').at(-1)) / 1024);
      const { version } = JSON.parse(readFileSync(join(cwd, 'node_modules', PUBSUB, 'package.json'), 'utf8'));
      t.diagnostic(`${PUBSUB} ${version}: ${runs().length} runs, peak RSS ${peakMib} MiB`);
      assert.equal(runs().length, NAMES.length * MESSAGES, outputOf(program));
      assert.ok(peakMib < MAX_MIB, `The peak RSS was ${peakMib} MiB.`);
    } finally {
      await dev.stop();
    }
  });
}
