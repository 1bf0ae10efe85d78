/** Evaluates the dashboard's chart of dead letters for one dead letter on a quiet deployment. */
import assert from 'node:assert/strict';
import { plottedValues, type Series } from './evaluate-alert.ts';
import { at, text } from './facts/values.ts';
import { type Json, listOf, objectOf } from './module.ts';

/** The labels are those of https://cloud.google.com/monitoring/api/metrics_gcp_p_z#gcp-pubsub. */
const seriesOf = (metric: string, id: string, points: Series['points'], responseClass?: string): Series => ({
  metric: `pubsub.googleapis.com/subscription/${metric}`,
  resource: 'pubsub_subscription',
  labels: {
    'resource.labels.subscription_id': id,
    ...(responseClass && { 'metric.labels.response_class': responseClass }),
  },
  points,
});

/** Asserts that the chart shows a bar if the subscription `id` pushes to Desk's worker, and a line if it is pulled. */
export function assertChartsOneDeadLetter(dashboardJson: string, id: string, isPushed: boolean): void {
  const widgets = listOf(objectOf(at(JSON.parse(dashboardJson) as Json, 'gridLayout'))['widgets']);
  const chart = widgets.map(objectOf).find(({ title }) => text(title).startsWith('Dead letters'));
  const ownSeries = isPushed
    ? [
        // The worker stores the dead letter at the second push, before Pub/Sub samples the backlog.
        seriesOf('push_request_count', id, [undefined, 1, undefined], 'remote_server_5xx'),
        seriesOf('push_request_count', id, [undefined, 1, undefined], 'ack'),
        seriesOf('num_undelivered_messages', id, [0, 0, 0]),
      ]
    : [seriesOf('num_undelivered_messages', id, [0, 1, 1])];
  const series = [
    ...ownSeries,
    seriesOf('push_request_count', 'other-dead-letters', [7], 'ack'),
    seriesOf('num_undelivered_messages', 'other-dead-letters', [7]),
  ];
  const marks = listOf(objectOf(chart?.['xyChart'])['dataSets'])
    .map(objectOf)
    .flatMap((dataSet) =>
      plottedValues(dataSet, series).flatMap((value) =>
        value > 0 ? `${text(dataSet['plotType'])} ${value}` : [],
      ),
    );
  assert.deepEqual(marks, isPushed ? ['STACKED_BAR 1'] : ['LINE 1', 'LINE 1'], `the chart must show ${id}`);
}
