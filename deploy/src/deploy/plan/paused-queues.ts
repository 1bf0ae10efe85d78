/** Finds the paused queues of a Terraform plan. Terraform itself never resumes a queue. */
import { basename } from 'node:path';
import type { GoogleProject } from '../google/google-project.ts';
import type { Plan } from './plan.ts';

type Queue = Readonly<{ name: string; state?: string; retryConfig?: Readonly<{ maxDoublings?: number }> }>;

/** Queues have no labels, so `--destroy` marks a queue that it pauses with this value (see deploy/gcloud/resources.bash). */
export const PAUSED_BY_DESTROY_DOUBLINGS = 99;

const isPausedByDestroy = ({ retryConfig }: Queue): boolean =>
  retryConfig?.maxDoublings === PAUSED_BY_DESTROY_DOUBLINGS;

function warnAboutPause(path: string): string {
  const [, project, , location, , id] = path.split('/');
  return `Warning: the queue ${id} stays paused. To resume it, run: gcloud tasks queues resume ${id} --project=${project} --location=${location}`;
}

const keptQueues = ({ resource_changes: changes = [] }: Plan): readonly Record<string, unknown>[] =>
  changes.flatMap(({ type, change }) =>
    type === 'google_cloud_tasks_queue' && !change.actions.includes('delete') && change.before
      ? [change.before]
      : [],
  );

/** Needs no call to Google, but finds nothing if the provider does not record a queue's state. */
export const warnAboutPausedQueues = (plan: Plan): readonly string[] =>
  keptQueues(plan).flatMap(({ id, state }) => (state === 'PAUSED' ? warnAboutPause(String(id)) : []));

/** `resume` resumes only the queues that `--destroy` paused. Call it before the apply, which erases their mark. */
export async function planPausedQueues(
  google: GoogleProject,
  plan: Plan,
): Promise<Readonly<{ notes: readonly string[]; resume(): Promise<void> }>> {
  const queues = await Promise.all(
    keptQueues(plan).map(async ({ id }) => google.get<Queue>('cloudtasks', String(id))),
  );
  const pausedQueues = queues.flatMap((queue) => (queue?.state === 'PAUSED' ? queue : []));
  return {
    notes: pausedQueues.map((queue) =>
      isPausedByDestroy(queue)
        ? `The queue ${basename(queue.name)}, which --destroy paused, will be resumed.`
        : warnAboutPause(queue.name),
    ),
    async resume() {
      for (const { name } of pausedQueues.filter(isPausedByDestroy))
        await google.change('POST', 'cloudtasks', `${name}:resume`, {});
    },
  };
}
