/** Installs the packed library beside each OpenTelemetry SDK, and reads a metric of `outbox relay`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { postgresBinaries, startPostgres, startStack } from 'pubsub-guarantees-emulator';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { startProgram } from '../npm/program.ts';
import { installManager } from '../shapes/package-managers.ts';
import { outputOf, whileRunning } from './dev.ts';
import { env, run, tarballs, temporaryFolder } from './project.ts';

const CLI = 'node_modules/pubsub-guarantees/bin/pubsub-guarantees.js';
const SDKS = [
  { sdk: '2.12.2', api: '1.9.0', exporter: '0.223.3' },
  { sdk: '3.1.2', api: '1.10.0', exporter: '0.302.0' },
];
/** Yarn does not install peer dependencies. */
const CLIENTS = ['@google-cloud/firestore@9', '@google-cloud/pubsub@6', 'pg@8'];
const TELEMETRY = `
import { metrics } from '@opentelemetry/api';
import { ConsoleMetricExporter, MeterProvider, PeriodicExportingMetricReader } from '@opentelemetry/sdk-metrics';
const reader = new PeriodicExportingMetricReader({ exporter: new ConsoleMetricExporter(), exportIntervalMillis: 200 });
metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
`;
const TRACING = `
import { ProxyTracerProvider, trace } from '@opentelemetry/api';
trace.setGlobalTracerProvider(new ProxyTracerProvider());
`;

/** Starts the servers and creates the outbox. Returns the relay's variables. */
async function startOutbox(
  t: TestContext,
  cwd: string,
  binaries: Parameters<typeof startPostgres>[0],
): Promise<NodeJS.ProcessEnv> {
  const [postgres, stack] = await Promise.all([startPostgres(binaries), startStack()]);
  t.after(() => Promise.all([stack.close(), postgres.close()]));
  const { user, host, port, database } = postgres.config;
  const url = `postgresql://${user}@${host}:${port}/${database}`;
  const variables = { ...env, DATABASE_URL: url, PUBSUB_EMULATOR_HOST: stack.addresses.pubsub };
  await run(cwd, process.execPath, [CLI, 'outbox', 'migrate'], variables);
  return variables;
}

for (const manager of ['npm', 'pnpm', 'yarn'] as const) {
  for (const { sdk, api, exporter } of SDKS) {
    const title = `${manager} adds the library to a project with SDK ${sdk} and API ${api}`;
    test(title, manager === 'npm' ? {} : fullOnly, async (t) => {
      const [binaries] = postgresBinaries();
      if (binaries === undefined) return t.skip('needs Postgres');
      const cwd = temporaryFolder('opentelemetry');
      const dependencies = { '@opentelemetry/api': api, '@opentelemetry/sdk-metrics': sdk };
      writeFileSync(join(cwd, 'package.json'), JSON.stringify({ dependencies }));
      writeFileSync(join(cwd, 'telemetry.mjs'), TELEMETRY);
      writeFileSync(join(cwd, 'tracing.mjs'), TRACING);
      const variables = { PATH: await installManager(manager, {}) };
      const add = (...packages: string[]): Promise<string> =>
        run(cwd, manager, ['add', '--ignore-scripts', ...packages], variables);
      await add((await tarballs()).library, ...CLIENTS);
      const options = { cwd, env: await startOutbox(t, cwd, binaries) };
      const relay = [CLI, 'outbox', 'relay', '--project', 'demo-project'];

      await t.test("the project's SDK exports the library's metrics", async (subtest) => {
        const program = startProgram(subtest, ['--import', './telemetry.mjs', ...relay], options);
        await whileRunning(program, () => outputOf(program).includes("name: 'pubsub_guarantees.outbox."));
      });

      await add(`@opentelemetry/exporter-prometheus@${exporter}`);
      for (const preload of [[], ['--import', './tracing.mjs']]) {
        await t.test(
          `--metrics serves them with${preload.length > 0 ? '' : 'out'} tracing`,
          async (subtest) => {
            const flags = ['--metrics', '--host', '127.0.0.1', '--port', '0'];
            const program = startProgram(subtest, [...preload, ...relay, ...flags], options);
            const port = await whileRunning(program, () => /"port":(\d+)/.exec(outputOf(program))?.[1]);
            await whileRunning(program, async () => {
              const response = await fetch(`http://127.0.0.1:${port}/metrics`);
              return (await response.text()).includes('pubsub_guarantees_outbox_');
            });
          },
        );
      }
    });
  }
}
