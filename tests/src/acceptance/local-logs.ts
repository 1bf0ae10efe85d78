/** In a local run, sends the programs' JSON lines to the fake Cloud Logging, as Cloud Run and App Engine would. */
import type { Description } from '#shared/desk/core/description.ts';
import type { Google } from './google.ts';

const BATCH_MS = 200;

/** Returns a `log` for the local stack. Each line gets the resource of the service that `deploy` created for its program. */
export function forwardLogs(
  google: Google,
  { project, functions, republisher }: Description,
): (line: string) => void {
  const services = new Map(functions.map(({ consumer, service }) => [consumer, service]));
  services.set('republisher', republisher?.service);
  const pending: (readonly [service: string, json: string])[] = [];
  const write = async (): Promise<void> => {
    const entries = pending.splice(0).map(([service, json]) => ({
      resource: resourceOf(service),
      jsonPayload: JSON.parse(json) as unknown,
    }));
    await google.call('POST', 'logging/v2/entries:write', {
      logName: `projects/${project}/logs/stdout`,
      entries,
    });
  };
  return (line) => {
    const [, program = '', json = ''] = /^\[([\w-]+)\] (\{"severity".*\})$/.exec(line) ?? [];
    const service = services.get(program);
    if (service === undefined) return;
    pending.push([service, json]);
    if (pending.length === 1) setTimeout(() => void write().catch(reportLoss), BATCH_MS).unref();
  };
}

const reportLoss = ({ message }: Error): void =>
  void process.stdout.write(`  Log lines were lost: ${message}\n`);

/** `service` is `apps/P/services/S` or `projects/P/locations/L/services/S`. */
function resourceOf(service: string): object {
  const parts = service.split('/');
  return parts[0] === 'apps'
    ? { type: 'gae_app', labels: { module_id: parts[3] } }
    : { type: 'cloud_run_revision', labels: { location: parts[3], service_name: parts[5] } };
}
