import type { App } from 'pubsub-guarantees/app';

type ExportRequest = Readonly<{ id: string; accountId: string }>;

export function startExports<Tx>(app: App<Tx>, runExport: (request: ExportRequest) => Promise<void>): void {
  app.subscribe('exports', async (message) => {
    const request = message.json<ExportRequest>();
    // The key makes a redelivery add no second job.
    await app.enqueue('export', request, { key: `export ${request.id}`, limitKey: request.accountId });
  });
  app.job('export', ({ body }) => runExport(body as ExportRequest), {
    concurrency: 20,
    limits: { runningPerKey: 2 },
  });
}
