/**
 * The layout of every page: menu, clock, tabs, heading and notice. Pages are rendered on the server and work without
 * JavaScript. `desk.js` refreshes the parts marked `data-live`.
 */
import { html } from 'hono/html';
import type { Attention } from 'pubsub-guarantees/internal/attention';
import { clockBar, type StackTime } from './clock-bar.ts';
import type { Html } from './html.ts';
import { drawMenu } from './menu.ts';
import { formatUtc, escapeInvisible } from './format.ts';

export { pathOf } from './menu.ts';

export type Notice = Readonly<{ kind: 'done' | 'failed'; text: string }>;

export type Frame = Readonly<{
  title: string;
  /** The page's path and query. It selects the menu entry, and the clock's forms return to it. */
  address: string;
  /** Names the deployment. */
  brand: string;
  /** Only the local stack has a clock and pages of its own. */
  stack?: StackTime;
  counts?: Attention;
  notice?: Notice | undefined;
}>;

/** Renders a whole page. Invisible characters are spelled out, whatever their source. */
export async function page(frame: Frame, content: Html | readonly Html[]): Promise<string> {
  const { title, address, brand, stack, counts, notice } = frame;
  const { menu, tabs } = drawMenu(address, stack !== undefined, counts);
  const pageHtml = await html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title} · ${brand}</title>
<link rel="icon" href="/desk/assets/desk.svg" type="image/svg+xml">
<link rel="stylesheet" href="/desk/assets/desk.css">
<script src="/desk/assets/desk.js" defer></script>
</head>
<body>
<a class="skip" href="#main">Skip to content</a>
<header class="top">
<p class="brand"><span><strong>Desk</strong> <span class="quiet">${brand}</span></span></p>
<button class="opener" popovertarget="menu">Menu</button>
${menu}
</header>
${stack && clockBar(stack, address)}
<main id="main" tabindex="-1">
${tabs}
<h1>${title}</h1>
${notice && noticeHtml(notice)}
${content}
</main>
</body>
</html>`;
  return escapeInvisible(pageHtml);
}

const noticeHtml = ({ kind, text }: Notice): Html =>
  html`<p class="notice ${kind}" role="${kind === 'failed' ? 'alert' : 'status'}"><strong>${
    kind === 'failed' ? 'Not done:' : 'Done:'
  }</strong> ${text}</p>`;

/** A line may break only between the date and the time. */
export function timeHtml(ms: number): Html {
  const [day, ...time] = formatUtc(ms).split(' ');
  return html`<time datetime="${new Date(ms).toISOString()}"><span class="whole">${day}</span> <span class="whole">${time.join(' ')}</span></time>`;
}

/** Marks a part that refreshes while the page is visible. `name` must be unique on the page. */
export const liveRegion = (name: string, content: Html | readonly Html[]): Html =>
  html`<div data-live="${name}">${content}</div>`;

/** A titled card whose content refreshes. */
export const liveSection = (name: string, title: string, content: Html | readonly Html[]): Html =>
  html`<section aria-labelledby="${name}"><h2 id="${name}">${title}</h2>${liveRegion(name, content)}</section>`;

/**
 * On a narrow screen each row becomes a block and each cell shows its column's name. The roles are explicit because
 * browsers drop them when CSS changes a table's `display`.
 */
export function table(
  caption: string,
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
  emptyText: string,
): Html {
  if (rows.length === 0) return html`<p class="empty">${emptyText}</p>`;
  return html`<table role="table"><caption class="unseen">${caption}</caption>
<thead role="rowgroup"><tr role="row">${columns.map((name) => html`<th role="columnheader" scope="col">${name}</th>`)}</tr></thead>
<tbody role="rowgroup">${rows.map(
    (cells) =>
      html`<tr role="row">${cells.map((cell, index) => html`<td role="cell" data-column="${columns[index] ?? ''}">${cell}</td>`)}</tr>`,
  )}</tbody></table>`;
}
