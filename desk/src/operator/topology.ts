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
  const undrawnConsumers = Map.groupBy(rows, ([sourceTopic]) => sourceTopic);
  const sourceTopics = new Set(undrawnConsumers.keys());
  const targetTopics = new Set(rows.map(([, , , targetTopic]) => targetTopic));

  function topicHtml(topic: Cell, depth: number): Html {
    const consumers = depth < MAX_DEPTH ? undrawnConsumers.get(topic) : undefined;
    // A topic in a cycle, or with several publishers, lists its consumers only once.
    const isDrawnElsewhere = consumers === undefined && sourceTopics.has(topic);
    const continuationNote = undrawnConsumers.has(topic) ? 'continues below' : 'continues above';
    const topicNode = html`<p class="topic"><span class="unseen">${depth === 0 ? 'Topic' : 'Publishes to topic'} </span>${drawCell(topic)}${
      isDrawnElsewhere && html` <small>${continuationNote}</small>`
    }</p>`;
    if (consumers === undefined) return html`<div class="flow">${topicNode}</div>`;
    undrawnConsumers.delete(topic);
    const branches = consumers.map((row) => {
      const [, , , targetTopic] = row;
      return html`<li><div class="branch">${consumerHtml(row, drawCell)}${
        targetTopic !== undefined && html`<div class="next">${topicHtml(targetTopic, depth + 1)}</div>`
      }</div></li>`;
    });
    return html`<div class="flow">${topicNode}<ul role="list" aria-label="Consumers of ${topic}">${branches}</ul></div>`;
  }

  const rootTopics = [...sourceTopics].toSorted(
    (left, right) => Number(targetTopics.has(left)) - Number(targetTopics.has(right)),
  );
  const trees = rootTopics.flatMap((topic) =>
    undrawnConsumers.has(topic) ? html`<li>${topicHtml(topic, 0)}</li>` : [],
  );
  return html`<ul class="topology" role="list">${trees}</ul>`;
}

function consumerHtml(
  [, name, kind, , queue, delayedCell, deadLetters, ...counts]: Row,
  drawCell: DrawCell,
): Html {
  const countLabels = counts.filter((count) => count !== undefined).map((count) => html`${drawCell(count)} `);
  return html`<div class="stage">
<div class="consumer"><p><b>${drawCell(name)}</b> <small>${drawCell(kind)}</small></p>${countLabels.length > 0 && html`<p>${countLabels}</p>`}</div>
<div class="sides">${
    queue !== undefined && html`<p>${drawCell(queue)} ${drawCell(delayedCell)}</p>`
  }${deadLetters !== undefined && html`<p>${drawCell(deadLetters)}</p>`}</div></div>`;
}
