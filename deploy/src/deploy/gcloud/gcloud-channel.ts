/** Finds the notification channel that deploy/gcloud/monitoring.bash creates for `alerts.email`. */
import type { DeletableResource, GcloudProject } from './gcloud-project.ts';

const CHANNELS_COMMAND = ['beta', 'monitoring', 'channels'] as const;

/** A team's own channel can have the same title and address, so only the label identifies this one. */
export async function findEmailChannels(project: GcloudProject): Promise<readonly DeletableResource[]> {
  const fields = 'name,userLabels.pubsub_guarantees,labels.email_address';
  const rows = await project.rows('monitoring', fields, ...CHANNELS_COMMAND, 'list');
  return rows
    .filter(([, label]) => label === 'alerts')
    .map(([name = '', , address]) => ({
      title: `notification channel for ${address}`,
      // Without --force, Cloud Monitoring keeps a channel that any alert still uses.
      command: [...CHANNELS_COMMAND, 'delete', name, '--force'],
    }));
}
