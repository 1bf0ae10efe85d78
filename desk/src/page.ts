/**
 * The frame of every page: navigation, the clock, what an action answered. Rendered on the server, without a script
 * of its own in the page: `desk.js` only renews the parts that are marked `data-live`, and all works without it.
 */
import { html } from 'hono/html';
import { ACTIONS } from 'pubsub-guarantees/desk';
import { lengthOf, utc, visible } from './show.ts';

export type Html = ReturnType<typeof html>;

export type Notice = Readonly<{ kind: 'done' | 'failed'; text: string }>;

type StackTime = Readonly<{ nowMs: number; isFrozen: boolean }>;

export type Frame = Readonly<{
  title: string;
  /** The path of the page in the navigation. */
  path: string;
  /** Names the deployment. */
  brand: string;
  /** The clock of the local stack. A deployed desk has neither it nor the stack's pages. */
  stack?: StackTime;
  notice?: Notice | undefined;
}>;

const PAGES = [
  ['/desk/', 'Start'],
  ['/desk/topics', 'Topics'],
  ['/desk/waiting', 'What is due'],
  ['/desk/streams', 'What is held'],
  ['/desk/documents', 'Documents'],
  ['/desk/faults', 'Faults'],
  ['/desk/log', 'Log'],
] as const;

/** The address of an action's page, or under another `base` of its route in the API. */
export const pathOf = (name: string, base = '/desk'): string => `${base}/${name.replaceAll(' ', '/')}`;

const OPERATIONS = ACTIONS.filter(({ isInMenu }) => isInMenu).map(
  ({ name, title }) => [pathOf(name), title] as const,
);

const navigation = (label: string, pages: readonly (readonly [string, string])[], path: string): Html =>
  html`<nav aria-label="${label}"><ul>${pages.map(
    ([href, name]) =>
      html`<li><a href="${href}"${href === path ? html` aria-current="page"` : ''}>${name}</a></li>`,
  )}</ul></nav>`;

/** As text: what no reader sees is written out in all of it, wherever it came from. */
export async function page(frame: Frame, content: Html | readonly Html[]): Promise<string> {
  const { title, path, brand, stack, notice } = frame;
  const whole = await html`<!doctype html>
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
<a class="skip" href="#main">Skip to the content</a>
<header class="top">
  <p class="brand">${brand}</p>
  ${stack && navigation('Pages', PAGES, path)}
${navigation('Operations', OPERATIONS, path)}
</header>
${stack && clockBar(stack, path)}
<main id="main" tabindex="-1">
<h1>${title}</h1>
${notice && noticeOf(notice)}
${content}
</main>
</body>
</html>`;
  return visible(whole);
}

const noticeOf = ({ kind, text }: Notice): Html =>
  html`<p class="notice ${kind}" role="${kind === 'failed' ? 'alert' : 'status'}"><strong>${
    kind === 'failed' ? 'Not done:' : 'Done:'
  }</strong> ${text}</p>`;

/** Of the machine that the stack runs on, which is the reader's own; nothing where its time is UTC. */
function localTime(nowMs: number): string {
  const time = new Date(nowMs);
  return time.getTimezoneOffset() === 0 ? '' : `${time.toLocaleString('sv-SE')} here, `;
}

const STEPS = [
  ['1m', '+1 minute'],
  ['1h', '+1 hour'],
  ['1d', '+1 day'],
  ['30d', '+30 days'],
] as const;

function clockBar({ nowMs, isFrozen }: StackTime, path: string): Html {
  const ahead = nowMs - Date.now();
  const back = html`<input type="hidden" name="back" value="${path}">`;
  return html`<section class="clock" aria-label="The clock of the stack">
<p${PAGES.some(([href]) => href === path) && html` data-live="time"`}><time datetime="${new Date(nowMs).toISOString()}">${utc(nowMs)}</time>
<span class="quiet">${localTime(nowMs)}${isFrozen ? 'frozen' : 'runs'}${
    Math.abs(ahead) < 2_000 ? '' : `, ${lengthOf(ahead)} ${ahead > 0 ? 'ahead of' : 'behind'} real time`
  }</span></p>
<form method="post" action="/desk/clock/advance" class="row">${back}
${STEPS.map(([by, name]) => html`<button name="by" value="${by}">${name}</button>`)}
</form>
<form method="post" action="/desk/clock/advance" class="row">${back}
<label>clock + <input name="by" size="5" placeholder="45d" required pattern="[0-9]+(ms|s|m|h|d)" title="a whole number and ms, s, m, h or d"></label>
<button>Advance</button>
</form>
<form method="post" action="/desk/clock/${isFrozen ? 'resume' : 'freeze'}" class="row">${back}
<button>${isFrozen ? 'Let it run' : 'Freeze'}</button>
</form>
</section>`;
}

/** A line may break between the day and the time, and nowhere else. */
export function timeHtml(ms: number): Html {
  const [day, ...time] = utc(ms).split(' ');
  return html`<time datetime="${new Date(ms).toISOString()}"><span class="whole">${day}</span> <span class="whole">${time.join(' ')}</span></time>`;
}

/** A part that is renewed while the page is looked at. `name` is its own on the page. */
export const live = (name: string, content: Html | readonly Html[]): Html =>
  html`<div data-live="${name}">${content}</div>`;

/**
 * A table with a caption; on a narrow screen each row is a block, and each cell says which column it is of. The roles are
 * named because a browser forgets them with the form of a table.
 */
export function table(
  caption: string,
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
  empty: string,
): Html {
  if (rows.length === 0) return html`<p class="empty">${empty}</p>`;
  return html`<table role="table"><caption class="unseen">${caption}</caption>
<thead role="rowgroup"><tr role="row">${columns.map((name) => html`<th role="columnheader" scope="col">${name}</th>`)}</tr></thead>
<tbody role="rowgroup">${rows.map(
    (cells) =>
      html`<tr role="row">${cells.map((cell, index) => html`<td role="cell" data-column="${columns[index] ?? ''}">${cell}</td>`)}</tr>`,
  )}</tbody></table>`;
}
