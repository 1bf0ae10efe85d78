/** Draws a time series as an SVG on the server. It needs no script, and its caption summarizes the values. */
import { html } from 'hono/html';
import type { Block } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';
import { formatDuration } from '../format.ts';

type ChartsBlock = Extract<Block, { kind: 'charts' }>;

const [PLOT_WIDTH, PLOT_TOP, PLOT_BOTTOM] = [300, 6, 80];

export function chartHtml(
  { title, summary, points, threshold }: ChartsBlock['charts'][number],
  { fromMs, toMs }: ChartsBlock,
): Html {
  const caption = html`<figcaption><strong>${title}</strong><br><span class="quiet wrap">${summary}</span></figcaption>`;
  const [firstPoint] = points;
  if (firstPoint === undefined) return html`<figure>${caption}</figure>`;
  // A deployment that is younger than the period fills the width too.
  const spanMs = Math.max(toMs - Math.max(fromMs, firstPoint[0]), 1_000);
  const maxValue = Math.max(threshold ?? 1, ...points.map(([, value]) => value)) || 1;
  const toX = (atMs: number): number => Math.round(PLOT_WIDTH * (1 - (toMs - atMs) / spanMs));
  const toY = (value: number): number =>
    Math.round(PLOT_BOTTOM - ((PLOT_BOTTOM - PLOT_TOP) * value) / maxValue);
  const seriesPath = points.map(([atMs, value]) => `${toX(atMs)} ${toY(value)}`).join('L');
  // The label stands on the side of its line that has more room.
  const thresholdLine =
    threshold !== undefined &&
    html`<path class="threshold" d="M0 ${toY(threshold)}H${PLOT_WIDTH}"/><text y="${toY(threshold) + (toY(threshold) < PLOT_BOTTOM / 2 ? 14 : -5)}">threshold ${threshold}</text>`;
  return html`<figure>${caption}<svg viewBox="-2 0 304 100" aria-hidden="true">
<path class="axis" d="M0 ${PLOT_BOTTOM}H${PLOT_WIDTH}"/>${thresholdLine}<path class="series" d="M${seriesPath}h0"/>
<text y="96">${formatDuration(spanMs).split(' ', 2).join(' ')} ago</text><text x="${PLOT_WIDTH}" y="96" text-anchor="end">now</text></svg></figure>`;
}
