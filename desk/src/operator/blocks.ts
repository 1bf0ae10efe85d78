/** Draws the view of an action as HTML. The templates escape every value. */
import { html } from 'hono/html';
import type { Block, Cell, Link, Table } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';
import { pathOf, table, timeHtml } from '../page.ts';
import { chartHtml } from './chart.ts';
import { addressOf, fieldText, formOf, hiddenFields, type Viewer } from './forms.ts';
import { timelineHtml } from './timeline.ts';
import { topologyHtml } from './topology.ts';

const MAX_UNFOLDED_CHOICES = 16;
/** The full name of a task would fill most of its row, and is needed only for gcloud. */
const TASK_NAME = /^projects\/[^/]+\/locations\/[^/]+\/queues\/[^/]+\/tasks\/([\w-]{8})[\w-]*$/;

export function blockHtml(block: Block, viewer: Viewer): Html {
  switch (block.kind) {
    case 'text':
      return html`<p class="wrap">${cellHtml(block.text, viewer)}</p>`;
    case 'facts': {
      const facts = block.facts
        .filter(([, value]) => value !== undefined)
        .map(([name, value]) => html`<dt>${name}</dt><dd>${cellHtml(value, viewer)}</dd>`);
      return sectionHtml(block, html`<dl>${facts}</dl>`);
    }
    case 'table':
      if (block.layout === 'timeline')
        return sectionHtml(
          block,
          timelineHtml(block, (cell) => cellHtml(cell, viewer)),
        );
      if (block.layout === 'topology')
        return sectionHtml(
          block,
          topologyHtml(block, (cell) => cellHtml(cell, viewer)),
        );
      return sectionHtml(block, tableHtml(block, viewer));
    case 'charts': {
      const notes = block.notes.map((note) => html`<p>${cellHtml(note, viewer)}</p>`);
      const charts = block.charts.map((chart) => chartHtml(chart, block));
      return sectionHtml(block, html`${notes}<div class="charts">${charts}</div>`);
    }
    case 'data':
      return sectionHtml(block, html`<pre tabindex="0">${block.text}</pre>`);
    case 'links': {
      const links = html`<p class="links">${block.label && html`<span class="label">${block.label}</span>`}${block.links.filter(viewer.may).map((link) => linkHtml(link, block.current))}</p>`;
      if (block.label !== undefined && block.links.length > MAX_UNFOLDED_CHOICES)
        return sectionHtml({ title: `${block.label}: ${block.current}`, isFolded: true }, links);
      if (block.warning === undefined) return links;
      return html`<section><h2 class="warning">${block.warning}</h2>${links}</section>`;
    }
    case 'form':
      if (!viewer.may(block.call)) return html``;
      return block.isFolded
        ? sectionHtml({ title: block.call.text, isFolded: true }, formOf(block.call, block.ask, viewer))
        : html`<section>${formOf(block.call, block.ask, viewer)}</section>`;
  }
}

const sectionHtml = (
  { title, isFolded }: Readonly<{ title: string; isFolded?: boolean }>,
  content: Html,
): Html =>
  isFolded
    ? html`<details class="fold"><summary><h2>${title}</h2></summary>${content}</details>`
    : html`<section><h2>${title}</h2>${content}</section>`;

const linkHtml = (link: Link, currentLinkText: string | undefined): Html =>
  html`<a href="${addressOf(link)}"${link.text === currentLinkText && html` aria-current="true"`}>${link.text}</a>`;

function cellHtml(cell: Cell, viewer: Viewer): Html | string {
  if (cell instanceof Date) return timeHtml(cell.getTime());
  if (typeof cell !== 'object') return plainCellHtml(String(cell ?? ''));
  if ('isCommand' in cell) return html`<code class="command">${cell.text}</code>`;
  if ('isIncident' in cell) return html`<a href="/desk/${cell.text}">${cell.text}</a>`;
  if ('label' in cell) return html`<a href="${cell.text}" rel="noreferrer">${cell.label}</a>`;
  const text =
    'tone' in cell ? html`<strong class="${cell.tone}">${textHtml(cell.text)}</strong>` : textHtml(cell.text);
  return 'action' in cell && viewer.may(cell) ? html`<a href="${addressOf(cell)}">${text}</a>` : text;
}

function plainCellHtml(text: string): Html | string {
  const [, idPrefix] = TASK_NAME.exec(text) ?? [];
  if (idPrefix === undefined) return textHtml(text);
  return html`<details><summary><code class="whole">${idPrefix}…</code></summary><code class="wrap">${text}</code></details>`;
}

/** Only a long word may break anywhere, and a short key does not break at its hyphen. */
export function textHtml(text: string): Html | string {
  if (/\S{30}/.test(text)) return html`<span class="wrap">${text}</span>`;
  if (/^[0-9a-f]{12,}$/.test(text)) return html`<code class="whole">${text}</code>`;
  return /^\S+-\S+$/.test(text) ? html`<span class="whole">${text}</span>` : text;
}

function tableHtml({ title, columns, rows, empty, select }: Table, viewer: Viewer): Html {
  const cells = rows.map((row) => row.map((cell) => cellHtml(cell, viewer)));
  const allowedActions = select?.calls.filter(viewer.may) ?? [];
  const [firstAction] = allowedActions;
  if (select === undefined || firstAction === undefined || rows.length === 0)
    return table(title, columns, cells, empty);
  const selectableRows = select.values.map((value, row) => [
    html`<input type="checkbox" name="${select.parameter}" value="${fieldText(value)}" aria-label="Select ${value}">`,
    ...(cells[row] ?? []),
  ]);
  // A GET: the next page is the action's form with the selection filled in.
  return html`<form action="${pathOf(firstAction.action)}">${hiddenFields(firstAction.input)}
${table(title, ['Select', ...columns], selectableRows, empty)}
<p class="links">${allowedActions.map(({ action, text }) => html`<button formaction="${pathOf(action)}">${text}</button>`)}</p></form>`;
}
