/** The form of Look up: one search box, with the action's other parameters folded below it. */
import { html } from 'hono/html';
import type { Action, Values } from 'pubsub-guarantees/desk';
import type { Html } from '../html.ts';
import { pathOf } from '../page.ts';
import { formOf, type Viewer } from './forms.ts';

export function searchForm({ name, parameters }: Action, submittedValues: Values, viewer: Viewer): Html {
  const exactFields = Object.keys(parameters).filter((field) => field !== 'q');
  const input = Object.fromEntries(exactFields.map((field) => [field, submittedValues[field]]));
  return html`<section class="search"><form action="${pathOf(name)}" role="search">
<label for="q"><strong>Message ID or key</strong></label>
<p class="row"><input id="q" name="q" value="${submittedValues['q']}" required aria-describedby="q-help" spellcheck="false"><button class="main">Look up</button></p>
<p id="q-help" class="quiet">Enter ${parameters['q']?.help}.</p></form>
<details${exactFields.some((field) => submittedValues[field]) && ' open'}><summary>Exact fields</summary>${formOf({ action: name, input, text: 'Search' }, exactFields, viewer)}</details></section>`;
}
