/** Draws a time series as an SVG on the server. It needs no script, and its caption summarizes the values. */
import { html } from 'hono/html';
import type { Block } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';
import { formatDuration } from '../format.ts';

type Charts = Extract<Block, { kind: 'charts' }>;

const [WIDTH, TOP, BOTTOM] = [300, 6, 80];

export function chartHtml(
  { title, summary, points, threshold }: Charts['charts'][number],
  { fromMs, toMs }: Charts,
): Html {
  const caption = html`<figcaption><strong>${title}</strong><br><span class="quiet wrap">${summary}</span></figcaption>`;
  const [first] = points;
  if (first === undefined) return html`<figure>${caption}</figure>`;
  // A deployment that is younger than the period fills the width too.
  const spanMs = Math.max(toMs - Math.max(fromMs, first[0]), 1_000);
  const maxValue = Math.max(threshold ?? 1, ...points.map(([, value]) => value)) || 1;
  const x = (atMs: number): number => Math.round(WIDTH * (1 - (toMs - atMs) / spanMs));
  const y = (value: number): number => Math.round(BOTTOM - ((BOTTOM - TOP) * value) / maxValue);
  const line = points.map(([atMs, value]) => `${x(atMs)} ${y(value)}`).join('L');
  // The label stands on the side of its line that has more room.
  const thresholdLine =
    threshold !== undefined &&
    html`<path class="threshold" d="M0 ${y(threshold)}H${WIDTH}"/><text y="${y(threshold) + (y(threshold) < BOTTOM / 2 ? 14 : -5)}">threshold ${threshold}</text>`;
  return html`<figure>${caption}<svg viewBox="-2 0 304 100" aria-hidden="true">
<path class="axis" d="M0 ${BOTTOM}H${WIDTH}"/>${thresholdLine}<path class="series" d="M${line}h0"/>
<text y="96">${formatDuration(spanMs).split(' ', 2).join(' ')} ago</text><text x="${WIDTH}" y="96" text-anchor="end">now</text></svg></figure>`;
}
