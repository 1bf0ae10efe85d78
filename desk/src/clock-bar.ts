/** The local stack's clock and the buttons that move it, shown above every page. */
import { html } from 'hono/html';
import type { Html } from './html.ts';
import { formatDuration, formatUtc } from './format.ts';

export type StackTime = Readonly<{ nowMs: number; isFrozen: boolean }>;

const ADVANCE_STEPS = [
  ['1m', '+1 min'],
  ['1h', '+1 hour'],
  ['1d', '+1 day'],
] as const;

/** Each form returns the reader to `address`. */
export function clockBar({ nowMs, isFrozen }: StackTime, address: string): Html {
  const aheadMs = nowMs - Date.now();
  const offsetLabel =
    Math.abs(aheadMs) < 2_000
      ? 'real time'
      : `${formatDuration(aheadMs)} ${aheadMs > 0 ? 'ahead' : 'behind'}`;
  const clockForm = (action: string, content: Html | readonly Html[]): Html =>
    html`<form method="post" action="/desk/clock/${action}" class="row"><input type="hidden" name="back" value="${address}">${content}</form>`;
  return html`<section class="clock" aria-label="Stack clock">
<p data-live="time"><time datetime="${new Date(nowMs).toISOString()}">${formatUtc(nowMs)}</time>
<span class="quiet">${isFrozen && 'frozen, '}${offsetLabel}</span></p>
<button class="opener" popovertarget="clock">Move clock</button>
<div id="clock" popover>
${clockForm(
  'advance',
  ADVANCE_STEPS.map(([by, label]) => html`<button name="by" value="${by}">${label}</button>`),
)}
${clockForm(
  'advance',
  html`<input name="by" aria-label="Advance the clock by" size="4" placeholder="45d" required pattern="[0-9]+(ms|s|m|h|d)" title="An integer followed by ms, s, m, h or d"><button>Advance</button>`,
)}
${isFrozen ? clockForm('resume', html`<button>Unfreeze</button>`) : clockForm('freeze', html`<button>Freeze</button>`)}
</div>
</section>`;
}
