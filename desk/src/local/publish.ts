/** The form that publishes, with an example for each guarantee, and what is read of it. */
import { html } from 'hono/html';
import type { DeskPorts } from 'pubsub-guarantees-emulator';
import type { Html } from '../page.ts';
import { idOf } from '../show.ts';

export type Publication = Readonly<{
  topic: string;
  data: string;
  attributes: Readonly<Record<string, string>>;
  orderingKey: string;
  copies: number;
}>;

type Fields = Readonly<{
  topic: string;
  data: string;
  attributes: string;
  orderingKey: string;
  copies: string;
}>;

const NO_FIELDS: Fields = { topic: '', data: '', attributes: '', orderingKey: '', copies: '1' };

/** By what a link names: what the form begins with. */
const EXAMPLES: Readonly<Record<string, readonly [name: string, says: string, fields: Partial<Fields>]>> = {
  later: [
    'Later',
    'comes out of delay-out in 45 days, or when you move the clock',
    { topic: 'delay-in', data: 'remind me', attributes: 'delay=3888000' },
  ],
  once: [
    'Once',
    'two copies go in, one comes out of dedup-out',
    { topic: 'dedup-in', data: '{"order":1}', attributes: 'dedupId=order-1', copies: '2' },
  ],
  second: [
    'In order: the second',
    'it is held until the first has come',
    { topic: 'fifo-in', data: 'second', attributes: 'sequenceKey=customer-7\nsequence=2' },
  ],
  first: [
    'In order: the first',
    'both come out of fifo-out, in order',
    { topic: 'fifo-in', data: 'first', attributes: 'sequenceKey=customer-7\nsequence=1' },
  ],
  schedule: [
    'Schedule',
    'a later message with this scheduleKey replaces it',
    { topic: 'delay-in', data: 'the call', attributes: 'delay=3600\nscheduleKey=call-7' },
  ],
};
const MOST_COPIES = 100;

const isPrivate = (topic: string): boolean => /[-/]dead-letters$|-return$/.test(topic);

/** Dead-letter and return topics come last, so that the form does not preselect them. */
export function topicsOf({ looks }: Pick<DeskPorts, 'looks'>): readonly string[] {
  return (looks.pubsub?.topics() ?? [])
    .map(({ config }) => config.name)
    .toSorted()
    .toSorted((a, b) => Number(isPrivate(a)) - Number(isPrivate(b)));
}

export function publishForm(topics: readonly string[], chosen: string | undefined, given?: Fields): Html {
  const ids = topics.map(idOf);
  const example = chosen === undefined || !Object.hasOwn(EXAMPLES, chosen) ? undefined : EXAMPLES[chosen];
  const usable = Object.entries(EXAMPLES).filter(([, [, , { topic }]]) => ids.includes(topic ?? ''));
  // Where a look around begins.
  const first = { topic: usable[0]?.[1][2].topic ?? '' };
  const fields = { ...NO_FIELDS, ...first, ...example?.[2], ...given };
  return html`${
    usable.length === 0
      ? ''
      : html`<p>Begin with an example:</p><ul class="examples">${usable.map(
          ([key, [name, says]]) =>
            html`<li><a href="/desk/?example=${key}#publish"${key === chosen ? html` aria-current="true"` : ''}>${name}</a> <span class="quiet">${says}</span></li>`,
        )}</ul>`
  }
<form method="post" action="/desk/publish" class="fields">
<label>Topic <select name="topic" required>${topics.map(
    (name) =>
      html`<option value="${name}"${name === fields.topic || idOf(name) === fields.topic ? html` selected` : ''}>${idOf(name)}</option>`,
  )}</select></label>
<label>Data <textarea name="data" rows="3">${fields.data}</textarea></label>
<label>Attributes, a line <code>name=value</code> each <textarea name="attributes" rows="3">${fields.attributes}</textarea></label>
<label>Ordering key <input name="orderingKey" value="${fields.orderingKey}"></label>
<label>Copies <input name="copies" type="number" min="1" max="${MOST_COPIES}" value="${fields.copies}"></label>
<p><button class="main">Publish</button></p>
</form>`;
}

const MAX_PUBLISH_BYTES = 10_000_000;

/** Throws an error that says what is wrong with the form. */
export function publicationOf(form: FormData): Publication {
  const { topic, data, attributes, orderingKey, copies } = fieldsOf(form);
  if (!/^projects\/[^/:]+\/topics\/[^/:]+$/.test(topic)) throw new Error('there is no topic of that name');
  const count = Number(copies);
  if (!Number.isInteger(count) || count < 1 || count > MOST_COPIES) {
    throw new Error(`copies is "${copies}"; accepted: a whole number from 1 to ${MOST_COPIES}`);
  }
  if (count * (data.length + attributes.length) > MAX_PUBLISH_BYTES) {
    throw new Error(`the copies together are larger than Pub/Sub's limit of ${MAX_PUBLISH_BYTES} bytes`);
  }
  const pairs = attributes.split(/\r?\n/).filter((line) => line.trim() !== '');
  const named = pairs.map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`the attribute "${line.trim()}" is not of the form name=value`);
    return [line.slice(0, at).trim(), line.slice(at + 1).trim()] as const;
  });
  const repeated = [...Map.groupBy(named, ([name]) => name)].find(([, all]) => all.length > 1);
  if (repeated !== undefined) throw new Error(`the attribute "${repeated[0]}" is given twice`);
  return { topic, data, orderingKey, copies: count, attributes: Object.fromEntries(named) };
}

export function fieldsOf(form: FormData): Fields {
  const text = (name: keyof Fields): string => {
    const value = form.get(name);
    return typeof value === 'string' ? value : '';
  };
  return {
    topic: text('topic'),
    // A browser sends each end of a line as two characters; what was typed has one.
    data: text('data').replaceAll('\r\n', '\n'),
    attributes: text('attributes'),
    orderingKey: text('orderingKey'),
    copies: text('copies') || '1',
  };
}

/** As a client of the REST form publishes. Throws an error that says what the server has refused. */
export async function publish(ports: Pick<DeskPorts, 'post'>, publication: Publication): Promise<void> {
  const { topic, data, attributes, orderingKey, copies } = publication;
  const message = {
    data: Buffer.from(data, 'utf8').toString('base64'),
    attributes,
    ...(orderingKey !== '' && { orderingKey }),
  };
  const { status, body } = await ports.post(`/v1/${encodeURI(topic)}:publish`, {
    messages: Array.from({ length: copies }, () => message),
  });
  if (status !== 200) throw new Error(messageIn(body));
}

function messageIn(body: unknown): string {
  const { error } = (body ?? {}) as Readonly<{ error?: unknown }>;
  if (typeof error === 'string') return error;
  const { message } = (error ?? {}) as Readonly<{ message?: unknown }>;
  return typeof message === 'string' ? message : 'the server has refused it';
}
