/** Draws a message as a line in a table, or as a card that opens. */
import { html } from 'hono/html';
import type { Html } from '../html.ts';
import { preview, size } from '../show.ts';

export type Shown = Readonly<{
  messageId: string;
  data: Uint8Array;
  attributes: Readonly<Record<string, string>>;
  orderingKey: string;
}>;

/** The start of the data, then the attributes. */
export function brief({ data, attributes, orderingKey }: Omit<Shown, 'messageId'>): Html {
  const { text, kind, isCut } = preview(data, 80);
  const short = text.replaceAll(/\s+/g, ' ');
  return html`${kind === 'empty' ? html`<span class="quiet">no data</span>` : html`<code>${short}${isCut ? ' …' : ''}</code>`}
${tags({ ...attributes, ...(orderingKey !== '' && { 'ordering key': orderingKey }) })}`;
}

const MAX_TAGS = 6;
/** The functions add these attributes to every forwarded message, so only the open card shows them. */
const ADDED = new Set(['originPublishTime', 'originMessageId', 'deliveredAfter', 'debounceTime']);

function tags(attributes: Readonly<Record<string, string>>): Html {
  const all = Object.entries(attributes).filter(([name]) => !ADDED.has(name));
  const cut = (text: string): string => (text.length > 60 ? `${text.slice(0, 60)} …` : text);
  return html`<span class="tags">${all
    .slice(0, MAX_TAGS)
    .map(([name, value]) => html`<span class="tag">${cut(name)}=${cut(value)}</span> `)}${
    all.length > MAX_TAGS ? html`<span class="tag">and ${all.length - MAX_TAGS} more</span>` : ''
  }</span>`;
}

/** `id` keeps the card open when the page refreshes. */
export function messageCard(message: Shown, state: string, id: string, download: string): Html {
  const { data, attributes, orderingKey, messageId } = message;
  const { kind, text, isCut } = preview(data);
  return html`<details class="card" id="${id}">
<summary><span class="state">${state}</span> ${brief(message)}</summary>
<dl>
<dt>message ID</dt><dd>${messageId}</dd>
${orderingKey === '' ? '' : html`<dt>ordering key</dt><dd>${orderingKey}</dd>`}
${Object.entries(attributes).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}
<dt>data</dt><dd>${size(data.length)}${kind === 'empty' ? '' : `, ${kind}`}${isCut ? ', truncated' : ''}
<a href="${download}">download</a></dd>
</dl>
${kind === 'empty' ? '' : html`<pre tabindex="0" aria-label="Data of message ${messageId}">${text}</pre>`}
</details>`;
}
