/** Draws a table with `layout: 'timeline'` as an ordered list. Each row is a time, a title and any number of details. */
import { html } from 'hono/html';
import type { Cell, Table } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';

const isPresent = (cell: Cell): boolean => cell !== undefined && cell !== '';

export function timelineHtml({ rows, empty }: Table, cellHtml: (cell: Cell) => Html | string): Html {
  if (rows.length === 0) return html`<p class="empty">${empty}</p>`;
  const entries = rows.map(([time, title, ...details]) => {
    const tone = typeof title === 'object' && 'tone' in title ? title.tone : 'none';
    const lines = details.filter(isPresent).map((detail) => html`<p class="detail">${cellHtml(detail)}</p>`);
    return html`<li data-tone="${tone}"><p class="when">${cellHtml(time)}</p><div><p class="event">${cellHtml(title)}</p>${lines}</div></li>`;
  });
  // Safari drops the list semantics of a list without markers unless it has the role.
  return html`<ol class="timeline" role="list">${entries}</ol>`;
}
