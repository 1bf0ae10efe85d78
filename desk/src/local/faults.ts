/** The plan of faults, what it has done, and the state of the stack: reset. */
import { html } from 'hono/html';
import type { DeskPorts } from 'pubsub-guarantees-emulator';
import { type Html, live, table } from '../page.ts';
import { idOf, utc } from '../show.ts';

const MOST = 50;

const EXAMPLE = {
  seed: 7,
  rules: [{ service: 'pubsub', method: 'Acknowledge', share: 0.1, action: { type: 'drop-ack' } }],
};

/** `given`: what was refused, to be corrected. */
export function faultsPage({ faults }: DeskPorts, given?: string): readonly Html[] {
  const plan = faults.plan();
  const fired = faults.fired();
  const hasRules = plan.rules.length > 0;
  return [
    html`<section aria-labelledby="plan"><h2 id="plan">Plan</h2>
<p>${hasRules ? '' : 'No faults are set. '}The first rule that fires decides about a call. What each can do is in <code>emulator/README.md</code>, under Faults.</p>
<form method="post" action="/desk/faults" class="fields">
<label class="wide">Plan, as JSON <textarea name="plan" rows="14" spellcheck="false">${given ?? JSON.stringify(hasRules ? plan : EXAMPLE, null, 2)}</textarea></label>
<p class="submit"><button class="main">Set this plan</button></p>
</form>
${hasRules ? html`<form method="post" action="/desk/faults/clear"><button>Set no faults</button></form>` : ''}</section>`,
    html`<section aria-labelledby="done"><h2 id="done">What it has done</h2>
${live(
  'done',
  html`${table(
    'Rules and how often each has fired',
    ['Rule', 'About', 'Fired'],
    plan.rules.map((rule, index) => [rule.action.type, `${rule.service} ${rule.method}`, fired[index] ?? 0]),
    'There is no rule.',
  )}
${table(
  'Faults, the latest first',
  ['Time', 'What', 'Call', 'Of'],
  faults
    .log()
    .slice(-MOST)
    .toReversed()
    .map(({ timeMs, action, skipped, service, method, n, resource }) => [
      html`<span class="quiet">${utc(timeMs)}</span>`,
      `${action}${skipped === undefined ? '' : ` (not done: ${skipped})`}`,
      `${service} ${method}, call ${n}`,
      idOf(resource),
    ]),
  'No fault was injected.',
)}`,
)}</section>`,
    html`<section aria-labelledby="reset"><h2 id="reset">Begin anew</h2>
<p>Everything as it was when the stack was ready: messages, tasks and documents are gone, no faults are set. The clock goes on from where it is.</p>
<form method="post" action="/desk/reset" class="row"><label><input type="checkbox" name="sure" value="yes" required> I want to lose what is there</label>
<button>Reset the stack</button></form></section>`,
  ];
}
