/** Streams of in-order delivery: how far each is, what it holds, and what it waits for. */
import { html } from 'hono/html';
import type { DeskPorts } from 'pubsub-guarantees-emulator';
import { type Html, live, table } from '../page.ts';
import { idOf } from '../show.ts';
import { type StreamShown, streamsIn } from './stored.ts';

const MOST = 100;

export function streamsPage({ looks }: DeskPorts): Html {
  const streams = streamsIn(looks);
  return live(
    'streams',
    html`${table(
      'Streams',
      ['Stream', 'Consumer', 'Done up to', 'Held numbers', 'State'],
      streams
        .slice(0, MOST)
        .map((stream) => [
          html`<strong class="wrap">${stream.key}</strong><br><span class="quiet">${idOf(stream.source)}</span>`,
          stream.consumer,
          stream.last,
          heldText(stream),
          stateOf(stream),
        ]),
      'There is no stream. A message with sequence and sequenceKey makes one.',
    )}
${streams.length > MOST ? html`<p>The first ${MOST} of ${streams.length} are shown.</p>` : ''}`,
  );
}

function heldText({ held, heldCount }: StreamShown): string {
  if (heldCount === 0) return 'nothing';
  const numbers = held.slice(0, 20).join(', ');
  return heldCount > Math.min(held.length, 20) ? `${numbers}, … (${heldCount})` : numbers;
}

function stateOf({ blocked, isRunning, last, held, attempts }: StreamShown): Html {
  if (blocked !== undefined) return html`<strong class="error">blocked</strong> at ${last + 1}: ${blocked}`;
  if (isRunning) return html`a process has it`;
  if (held.length > 0 && !held.includes(last + 1))
    return html`<strong class="warning">waits</strong> for number ${last + 1}`;
  return attempts > 0
    ? html`number ${last + 1} failed ${attempts} times, and is tried again`
    : html`up to date`;
}
