/** The stack's log, newest line first. */
import { html } from 'hono/html';
import type { DeskPorts, LoggedLine } from 'pubsub-guarantees-emulator';
import type { Html } from '../html.ts';
import { liveRegion, table } from '../page.ts';
import { formatUtc } from '../format.ts';

const MAX_LINES = 200;

function logTable(lines: readonly LoggedLine[]): Html {
  return table(
    'Log lines, newest first',
    ['Time', 'Source', 'Message'],
    lines.map(({ timeMs, source, severity, text }) => [
      html`<span class="quiet">${formatUtc(timeMs)}</span>`,
      source,
      html`<span class="wrap">${severity === 'info' ? '' : html`<strong class="${severity}">${severity}</strong> `}${text}</span>`,
    ]),
    'No matching lines.',
  );
}

export function logPage(ports: DeskPorts, source: string, searchText: string): readonly Html[] {
  const allLines = ports.log();
  const sources = [...new Set(allLines.map((line) => line.source))].toSorted();
  const matchingLines = allLines.filter(
    (line) =>
      (source === '' || line.source === source) && line.text.toLowerCase().includes(searchText.toLowerCase()),
  );
  return [
    html`<form method="get" action="/desk/log" class="row">
<label>Source <select name="source"><option value="">all</option>${sources.map(
      (name) => html`<option${name === source ? html` selected` : ''}>${name}</option>`,
    )}</select></label>
<label>Contains <input name="words" value="${searchText}"></label>
<button>Filter</button>
</form>`,
    liveRegion(
      'log',
      html`<section><p class="quiet">${matchingLines.length} of ${allLines.length} lines${matchingLines.length > MAX_LINES ? `; the latest ${MAX_LINES} are shown` : ''}</p>
${logTable(matchingLines.slice(0, MAX_LINES))}</section>`,
    ),
  ];
}
