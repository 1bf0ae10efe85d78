/** Cloud Monitoring's alert policies, notification channels and dashboards. The rules are from `monitoring.v3.json`. */
import type { JsonObject } from '../module.ts';
import { failure, invalid, listOf, objectOf, type Reply, stringOf } from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';

/** From `MetricThreshold.filter`. The document gives no limit for log filters. */
const MAX_FILTER_LENGTH = 2048;

const channelsOf = (policy: JsonObject): readonly string[] =>
  (policy['notificationChannels'] ?? []) as readonly string[];

/** Only `force` deletes a channel that policies refer to, and it removes the channel from those policies. */
function detachChannel({ resources }: Cloud, { path, query }: Request): Reply | undefined {
  const policies = [...resources].filter(([, policy]) => channelsOf(policy).includes(path));
  if (policies.length > 0 && query.get('force')?.toLowerCase() !== 'true')
    return failure(400, 'FAILED_PRECONDITION', 'Alert policies still refer to the notification channel.');
  for (const [key, policy] of policies)
    resources.set(key, {
      ...policy,
      notificationChannels: channelsOf(policy).filter((name) => name !== path),
    });
  return undefined;
}

export const monitoring: Api = {
  handle(cloud, request) {
    if (request.kind === 'projects/notificationChannels' && request.action === 'DELETE')
      return detachChannel(cloud, request);
    return listOf(request.body['conditions'])
      .map(({ conditionThreshold, conditionAbsent }) => objectOf(conditionThreshold ?? conditionAbsent))
      .some(({ filter }) => stringOf(filter).length > MAX_FILTER_LENGTH)
      ? invalid(`A filter must not exceed ${MAX_FILTER_LENGTH} characters.`)
      : undefined;
  },
  complete(cloud, resource, { body, key, kind }) {
    // The default is true, and a response includes even false.
    const enabled = body['enabled'] ?? cloud.resources.get(key)?.['enabled'] ?? true;
    if (kind === 'projects/notificationChannels') return { ...resource, enabled };
    if (!('conditions' in resource)) return { ...resource, etag: 'ACAB' };
    const conditions = listOf(resource['conditions']).map((condition, index) => ({
      ...condition,
      name: `${stringOf(resource['name'])}/conditions/${index + 1}`,
    }));
    return { ...resource, enabled, conditions };
  },
};
