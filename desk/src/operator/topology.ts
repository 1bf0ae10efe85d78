/**
 * Draws a table with `layout: 'topology'` as a diagram. The markup is nested lists, so a screen reader follows the same
 * path as a message. The style sheet adds the arrows and turns them downwards if a branch runs out of width.
 */
import { html } from 'hono/html';
import type { Cell, Table } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';

type Row = Table['rows'][number];
type DrawCell = (cell: Cell) => Html | string;

/** Each step of a chain nests two containers, and indents on a narrow screen. A longer chain continues as a new tree. */
const MAX_DEPTH = 4;

export function topologyHtml({ rows, empty }: Table, drawCell: DrawCell): Html {
  if (rows.length === 0) return html`<p class="empty">${empty}</p>`;
  const undrawnConsumers = Map.groupBy(rows, ([from]) => from);
  const sources = new Set(undrawnConsumers.keys());
  const targets = new Set(rows.map(([, , , to]) => to));

  function topicHtml(topic: Cell, depth: number): Html {
    const consumers = depth < MAX_DEPTH ? undrawnConsumers.get(topic) : undefined;
    // A topic in a cycle, or with several publishers, lists its consumers only once.
    const isDrawnElsewhere = consumers === undefined && sources.has(topic);
    const continuationNote = undrawnConsumers.has(topic) ? 'continues below' : 'continues above';
    const node = html`<p class="topic"><span class="unseen">${depth === 0 ? 'Topic' : 'Publishes to topic'} </span>${drawCell(topic)}${
      isDrawnElsewhere && html` <small>${continuationNote}</small>`
    }</p>`;
    if (consumers === undefined) return html`<div class="flow">${node}</div>`;
    undrawnConsumers.delete(topic);
    const branches = consumers.map((row) => {
      const [, , , to] = row;
      return html`<li><div class="branch">${consumerHtml(row, drawCell)}${
        to !== undefined && html`<div class="next">${topicHtml(to, depth + 1)}</div>`
      }</div></li>`;
    });
    return html`<div class="flow">${node}<ul role="list" aria-label="Consumers of ${topic}">${branches}</ul></div>`;
  }

  const roots = [...sources].toSorted(
    (left, right) => Number(targets.has(left)) - Number(targets.has(right)),
  );
  const trees = roots.flatMap((topic) =>
    undrawnConsumers.has(topic) ? html`<li>${topicHtml(topic, 0)}</li>` : [],
  );
  return html`<ul class="topology" role="list">${trees}</ul>`;
}

function consumerHtml(
  [, name, kind, , queue, delayed, deadLetters, ...counts]: Row,
  drawCell: DrawCell,
): Html {
  const countLabels = counts.filter((count) => count !== undefined).map((count) => html`${drawCell(count)} `);
  return html`<div class="stage">
<div class="consumer"><p><b>${drawCell(name)}</b> <small>${drawCell(kind)}</small></p>${countLabels.length > 0 && html`<p>${countLabels}</p>`}</div>
<div class="sides">${
    queue !== undefined && html`<p>${drawCell(queue)} ${drawCell(delayed)}</p>`
  }${deadLetters !== undefined && html`<p>${drawCell(deadLetters)}</p>`}</div></div>`;
}
