/** The stack's log, newest line first. */
import { html } from 'hono/html';
import type { DeskPorts, LoggedLine } from 'pubsub-guarantees-emulator';
import type { Html } from '../html.ts';
import { live, table } from '../page.ts';
import { utc } from '../show.ts';

const MAX_LINES = 200;

function logTable(lines: readonly LoggedLine[]): Html {
  return table(
    'Log lines, newest first',
    ['Time', 'Source', 'Message'],
    lines.map(({ timeMs, source, severity, text }) => [
      html`<span class="quiet">${utc(timeMs)}</span>`,
      source,
      html`<span class="wrap">${severity === 'info' ? '' : html`<strong class="${severity}">${severity}</strong> `}${text}</span>`,
    ]),
    'No matching lines.',
  );
}

export function logPage(ports: DeskPorts, source: string, words: string): readonly Html[] {
  const all = ports.log();
  const sources = [...new Set(all.map((line) => line.source))].toSorted();
  const found = all.filter(
    (line) =>
      (source === '' || line.source === source) && line.text.toLowerCase().includes(words.toLowerCase()),
  );
  return [
    html`<form method="get" action="/desk/log" class="row">
<label>Source <select name="source"><option value="">all</option>${sources.map(
      (name) => html`<option${name === source ? html` selected` : ''}>${name}</option>`,
    )}</select></label>
<label>Contains <input name="words" value="${words}"></label>
<button>Filter</button>
</form>`,
    live(
      'log',
      html`<section><p class="quiet">${found.length} of ${all.length} lines${found.length > MAX_LINES ? `; the latest ${MAX_LINES} are shown` : ''}</p>
${logTable(found.slice(0, MAX_LINES))}</section>`,
    ),
  ];
}
