/** Draws a message as a line in a table, or as a card that opens. */
import { html } from 'hono/html';
import type { Html } from '../html.ts';
import { preview, formatSize } from '../format.ts';

export type DisplayMessage = Readonly<{
  messageId: string;
  data: Uint8Array;
  attributes: Readonly<Record<string, string>>;
  orderingKey: string;
}>;

/** The start of the data, then the attributes. */
export function messageSummary({ data, attributes, orderingKey }: Omit<DisplayMessage, 'messageId'>): Html {
  const { text, kind, isCut } = preview(data, 80);
  const singleLine = text.replaceAll(/\s+/g, ' ');
  return html`${kind === 'empty' ? html`<span class="quiet">no data</span>` : html`<code>${singleLine}${isCut ? ' …' : ''}</code>`}
${attributeTags({ ...attributes, ...(orderingKey !== '' && { 'ordering key': orderingKey }) })}`;
}

const MAX_TAGS = 6;
/** The functions add these attributes to every forwarded message, so only the open card shows them. */
const FORWARDING_ATTRIBUTES = new Set([
  'originPublishTime',
  'originMessageId',
  'deliveredAfter',
  'debounceTime',
  'pubsubGuaranteesSchedule',
]);

function attributeTags(attributes: Readonly<Record<string, string>>): Html {
  const entries = Object.entries(attributes).filter(([name]) => !FORWARDING_ATTRIBUTES.has(name));
  const truncate = (text: string): string => (text.length > 60 ? `${text.slice(0, 60)} …` : text);
  return html`<span class="tags">${entries
    .slice(0, MAX_TAGS)
    .map(([name, value]) => html`<span class="tag">${truncate(name)}=${truncate(value)}</span> `)}${
    entries.length > MAX_TAGS ? html`<span class="tag">and ${entries.length - MAX_TAGS} more</span>` : ''
  }</span>`;
}

/** `id` keeps the card open when the page refreshes. */
export function messageCard(message: DisplayMessage, state: string, id: string, downloadUrl: string): Html {
  const { data, attributes, orderingKey, messageId } = message;
  const { kind, text, isCut } = preview(data);
  return html`<details class="card" id="${id}">
<summary><span class="state">${state}</span> ${messageSummary(message)}</summary>
<dl>
<dt>message ID</dt><dd>${messageId}</dd>
${orderingKey === '' ? '' : html`<dt>ordering key</dt><dd>${orderingKey}</dd>`}
${Object.entries(attributes).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}
<dt>data</dt><dd>${formatSize(data.length)}${kind === 'empty' ? '' : `, ${kind}`}${isCut ? ', truncated' : ''}
<a href="${downloadUrl}">download</a></dd>
</dl>
${kind === 'empty' ? '' : html`<pre tabindex="0" aria-label="Data of message ${messageId}">${text}</pre>`}
</details>`;
}
