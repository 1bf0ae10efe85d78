/** Shows the backlogs of the subscriptions through which users' own programs read the functions' output topics. */
import { MAX_UNFOLDED } from '../core/many-consumers.ts';
import type { LaggingBacklog } from '../core/outputs.ts';
import type { Block } from '../core/view.ts';
import { countText } from './overview-counts.ts';

/** `37 unacknowledged, oldest 3 hours` */
export function backlogText({ backlog, oldestSeconds }: LaggingBacklog): string {
  const minutes = Math.floor(oldestSeconds / 60);
  const hours = Math.floor(minutes / 60);
  const shortAge = hours < 2 ? `${minutes} minutes` : `${hours} hours`;
  const age = hours < 48 ? shortAge : `${Math.floor(hours / 24)} days`;
  return [countText(backlog, 'unacknowledged'), `oldest ${age}`].filter(Boolean).join(', ');
}

const MAX_NAMED_IN_NOTICE = 3;

export function waitingNotice(lagging: readonly LaggingBacklog[]): Block | undefined {
  if (lagging.length === 0) return undefined;
  const names = lagging.slice(0, MAX_NAMED_IN_NOTICE).map(({ subscription }) => subscription);
  const more = lagging.length > names.length ? ` and ${lagging.length - names.length} more` : '';
  const noun = lagging.length === 1 ? 'subscription' : 'subscriptions';
  return {
    kind: 'text',
    text: `Messages have waited over ten minutes in the ${noun} ${names.join(', ')}${more}. If your own program should have handled them, follow this runbook:`,
  };
}

export const READER_RUNBOOK: Block = {
  kind: 'text',
  text: { text: 'docs/incidents/backlog.md#your-own-subscriber', isIncident: true },
};

export const waitingTable = (lagging: readonly LaggingBacklog[]): Block | false =>
  lagging.length > 0 && {
    kind: 'table',
    title: 'Waiting for your own programs',
    columns: ['Subscription', 'Topic', 'Messages'],
    rows: lagging.map((each) => [each.subscription, each.topic, backlogText(each)]),
    empty: '',
    isFolded: lagging.length > MAX_UNFOLDED,
  };
