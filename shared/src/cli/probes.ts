/** The HTTP endpoints of a long-running command: `/health`, `/ready` and `/metrics`. */
/* oxlint-disable no-restricted-imports -- this file is the command's HTTP adapter */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { metrics } from '@opentelemetry/api';
import { codeOf, ConfigError, textOf } from '../core/errors.ts';
import { CommandError } from './usage.ts';

type ProbeOptions = Readonly<{ port: number; host: string | undefined; metrics: boolean }>;

/** Listens until the process exits, and returns the port. `/ready` returns 503 if `checkReady` rejects. */
export async function serveProbes(
  options: ProbeOptions,
  checkReady: () => Promise<unknown>,
): Promise<number> {
  const routes = new Map<string, RequestListener>([['/health', (_request, response) => response.end('ok')]]);
  // Concurrent probes share one check, so they cannot exhaust the connection pool.
  let pendingReadyCheck: Promise<unknown> | undefined;
  routes.set('/ready', (_request, response) => {
    pendingReadyCheck ??= checkReady().finally(() => (pendingReadyCheck = undefined));
    pendingReadyCheck.then(
      () => response.end('ok'),
      (error: unknown) => response.writeHead(503).end(codeOf(error)),
    );
  });
  if (options.metrics) routes.set('/metrics', await createMetricsListener());
  const server = createServer((request, response) => {
    const route = routes.get(request.url?.split('?')[0] ?? '');
    if (route === undefined) response.writeHead(404).end(`Paths: ${[...routes.keys()].join(', ')}`);
    else route(request, response);
  });
  await once(server.listen(options.port, options.host), 'listening').catch((error: unknown) => {
    throw new CommandError(
      `Cannot listen on port ${options.port} (${textOf(error)}). Check --port and --host.`,
    );
  });
  return (server.address() as AddressInfo).port;
}

async function createMetricsListener(): Promise<RequestListener> {
  const [{ PrometheusExporter }, { MeterProvider }] = await Promise.all([
    import('@opentelemetry/exporter-prometheus'),
    import('@opentelemetry/sdk-metrics'),
  ]).catch((cause: unknown) => {
    const installCommand = 'npm install @opentelemetry/exporter-prometheus @opentelemetry/sdk-metrics';
    throw new ConfigError('CLIENT_MISSING', `--metrics needs two more packages (${installCommand})`, {
      cause,
    });
  });
  const exporter = new PrometheusExporter({ preventServerStart: true });
  const provider = new MeterProvider({ readers: [exporter] });
  if (!metrics.setGlobalMeterProvider(provider)) {
    // All providers must register through one version of the API, and a preloaded tracer uses the SDK's version.
    const requireFromSdk = createRequire(import.meta.resolve('@opentelemetry/sdk-metrics'));
    const sdkApi = requireFromSdk('@opentelemetry/api') as Readonly<{ metrics: typeof metrics }>;
    sdkApi.metrics.setGlobalMeterProvider(provider);
  }
  if (metrics.getMeterProvider() !== provider)
    throw new CommandError('A preloaded OpenTelemetry SDK already exports the metrics. Leave out --metrics.');
  return (request, response) => exporter.getMetricsRequestHandler(request, response);
}
