/** Cloud Logging's log-based metrics. The rules are those of `LogMetric` in the discovery document `logging.v2.json`. */
import { invalid, lastPart, listOf, objectOf, stringOf } from './call.ts';
import type { Api } from './cloud.ts';
import { save } from './standard-methods.ts';

const METRIC_ID = /^(?!\/)[\w\-.,+!*'()%/]{1,100}$/;
const MAX_FILTER_LENGTH = 20_000;

export const logging: Api = {
  handle(cloud, request) {
    const { kind, action, body, path } = request;
    if (kind !== 'projects/metrics' || (action !== 'POST' && action !== 'PUT')) return undefined;
    if (!METRIC_ID.test(stringOf(body['name']))) return invalid('The metric identifier is invalid.');
    const { length } = stringOf(body['filter']);
    if (length === 0 || length > MAX_FILTER_LENGTH) return invalid('The filter is missing or too long.');
    const labels = listOf(objectOf(body['metricDescriptor'])['labels']).map(({ key }) => stringOf(key));
    if (labels.toSorted().join() !== Object.keys(objectOf(body['labelExtractors'])).toSorted().join())
      return invalid('Each label needs an extractor.');
    return action === 'PUT' ? save(cloud, logging, request, path, body) : undefined;
  },
  complete(_, metric, { project }) {
    const name = lastPart(stringOf(metric['name']));
    const type = `logging.googleapis.com/user/${name}`;
    return {
      ...metric,
      name,
      resourceName: `projects/${project}/metrics/${name}`,
      metricDescriptor: {
        ...objectOf(metric['metricDescriptor']),
        name: `projects/${project}/metricDescriptors/${type}`,
        type,
      },
    };
  },
};
