/**
 * The desk of the local stack: pages that look, and forms that act through the ports of the stack. It has no port and no
 * state but the latest notices: requests come from the control server, which has refused those of other web pages.
 *
 * A form is answered with a redirect, so that a reload repeats nothing. What is refused is said on the page.
 */
import type { Desk, DeskPorts } from 'pubsub-guarantees-emulator';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import { parseJsonDocument } from 'pubsub-guarantees/internal/input';
import { hasTooManyFields, TOO_MANY_FIELDS } from '../form-limit.ts';
import { type Frame, type Html, type Notice, page } from '../page.ts';
import { notices as createNotices } from '../notices.ts';
import { idOf, lengthOf, utc } from '../show.ts';
import { site } from '../site.ts';
import { collectionPage, collectionsPage } from './documents.ts';
import { faultsPage } from './faults.ts';
import { logPage } from './log.ts';
import { localOperator } from './operator.ts';
import { overview } from './overview.ts';
import { fieldsOf, publicationOf, publish, publishForm, topicsOf } from './publish.ts';
import { streamsPage } from './streams.ts';
import { dataOf, subscriptionPage, topicsPage } from './topics.ts';
import { waitingPage } from './waiting.ts';

/** Pages that a form may name to be shown next. */
const BACK = /^\/desk\/[a-z/-]*$/;
/** Those of them that show a notice. On the others the clock itself shows that it was moved. */
const WITH_NOTICE = /^\/desk\/(?:waiting|faults)?$/;

export function localDesk(ports: DeskPorts): Desk {
  const app = site();
  const notices = createNotices();
  const { clock } = ports;
  const frame = (title: string, path: string, notice: string | undefined): Frame => ({
    title,
    path,
    brand: 'Local stack',
    stack: { nowMs: clock.now(), isFrozen: clock.isFrozen() },
    notice: notices.of(notice),
  });
  const form = (example?: string): Html => publishForm(topicsOf(ports), example);
  const seeOther = (path: string, notice: Notice): Response =>
    new Response(null, { status: 303, headers: { location: `${path}?notice=${notices.add(notice)}` } });

  app.get('/', (context) => context.redirect('/desk/', 302));
  app.get('/desk', (context) => context.redirect('/desk/', 302));
  app.get('/desk/', (context) => {
    const { notice, example } = context.req.query();
    return context.html(page(frame('Start', '/desk/', notice), overview(ports, form(example))));
  });
  app.get('/desk/topics', (context) =>
    context.html(page(frame('Topics', '/desk/topics', undefined), topicsPage(ports))),
  );
  app.get('/desk/subscriptions/:project/:id', (context) => {
    const { project, id } = context.req.param();
    const found = subscriptionPage(ports, `projects/${project}/subscriptions/${id}`);
    return found === undefined
      ? context.html(notFound(frame), 404)
      : context.html(page(frame(`Subscription ${id}`, '/desk/topics', undefined), found));
  });
  app.get('/desk/subscriptions/:project/:id/messages/:message', async (context) => {
    const { project, id, message } = context.req.param();
    const data = dataOf(ports, `projects/${project}/subscriptions/${id}`, message);
    if (data === undefined) return context.html(notFound(frame), 404);
    context.header('content-type', 'application/octet-stream');
    context.header(
      'content-disposition',
      `attachment; filename="message-${message.replaceAll(/\W/g, '')}.bin"`,
    );
    return context.body(new Uint8Array(data));
  });
  app.get('/desk/waiting', (context) =>
    context.html(
      page(frame('What is due', '/desk/waiting', context.req.query('notice')), waitingPage(ports)),
    ),
  );
  app.get('/desk/streams', (context) =>
    context.html(page(frame('What is held', '/desk/streams', undefined), streamsPage(ports))),
  );
  app.get('/desk/documents', (context) => {
    const { database, path, after = '' } = context.req.query();
    return database === undefined || path === undefined
      ? context.html(page(frame('Documents', '/desk/documents', undefined), collectionsPage(ports)))
      : context.html(
          page(
            frame(`Documents of ${path}`, '/desk/documents', undefined),
            collectionPage(ports, database, path, after),
          ),
        );
  });
  app.get('/desk/faults', (context) =>
    context.html(page(frame('Faults', '/desk/faults', context.req.query('notice')), faultsPage(ports))),
  );
  app.get('/desk/log', (context) => {
    const { source = '', words = '' } = context.req.query();
    return context.html(page(frame('Log', '/desk/log', undefined), logPage(ports, source, words)));
  });
  app.post('/desk/publish', async (context) => {
    const given = await formOf(context.req.raw);
    try {
      const publication = publicationOf(given);
      await publish(ports, publication);
      const { copies, topic } = publication;
      const what = copies === 1 ? 'A message was' : `${copies} copies were`;
      return seeOther('/desk/', { kind: 'done', text: `${what} published to ${idOf(topic)}.` });
    } catch (error) {
      const failed = { ...frame('Start', '/desk/', undefined), notice: failure(error) };
      return context.html(
        page(failed, overview(ports, publishForm(topicsOf(ports), undefined, fieldsOf(given)))),
        400,
      );
    }
  });
  app.post('/desk/clock/:action', async (context) => {
    const given = await formOf(context.req.raw);
    const back = textIn(given, 'back');
    const next = WITH_NOTICE.test(back) ? back : '/desk/';
    try {
      const text = await moveClock(ports, context.req.param('action'), given);
      if (next !== back && BACK.test(back)) return context.redirect(back, 303);
      return seeOther(next, { kind: 'done', text });
    } catch (error) {
      return seeOther(next, failure(error));
    }
  });
  app.post('/desk/faults', async (context) => {
    const plan = textIn(await formOf(context.req.raw), 'plan');
    try {
      ports.faults.set(parseJsonDocument(plan, 'plan').value);
      return seeOther('/desk/faults', {
        kind: 'done',
        text: 'The plan is set; calls are counted from here on.',
      });
    } catch (error) {
      const failed = { ...frame('Faults', '/desk/faults', undefined), notice: failure(error) };
      return context.html(page(failed, faultsPage(ports, plan)), 400);
    }
  });
  app.post('/desk/faults/clear', () => {
    ports.faults.clear();
    return seeOther('/desk/faults', { kind: 'done', text: 'No faults are set.' });
  });
  app.post('/desk/reset', async (context) => {
    try {
      if (textIn(await formOf(context.req.raw), 'sure') !== 'yes') throw new Error('the box was not ticked');
      await ports.reset();
      return seeOther('/desk/', { kind: 'done', text: 'The stack is as it was when it was ready.' });
    } catch (error) {
      return seeOther('/desk/faults', failure(error));
    }
  });
  app.route('/', localOperator(ports));
  app.notFound((context) => context.html(notFound(frame), 404));
  app.onError((error, context) => {
    const [title, status] =
      error instanceof FormError ? (['No form', 400] as const) : (['The page failed', 500] as const);
    return context.html(page({ ...frame(title, '', undefined), notice: failure(error) }, []), status);
  });
  return async (request) => app.fetch(request);
}

const notFound = (frame: (title: string, path: string, notice: undefined) => Frame): Promise<string> =>
  page(frame('There is no such page', '', undefined), []);

class FormError extends Error {}

async function formOf(request: Request): Promise<FormData> {
  const isMultipart = /^multipart\//i.test(request.headers.get('content-type') ?? '');
  if (hasTooManyFields(await request.clone().text(), isMultipart)) throw new FormError(TOO_MANY_FIELDS);
  try {
    return await request.formData();
  } catch {
    throw new FormError('the request is no form; programs use the control API beside the desk');
  }
}

const failure = (error: unknown): Notice => ({
  kind: 'failed',
  text: describeError(error),
});

function textIn(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === 'string' ? value : '';
}

/** Answers what was done, or throws what the clock has refused. */
async function moveClock({ clock, post }: DeskPorts, action: string, form: FormData): Promise<string> {
  const before = clock.now();
  switch (action) {
    case 'advance': {
      const { status, body } = await post('/clock/advance', { by: textIn(form, 'by').trim() });
      if (status !== 200) throw new Error(String((body as Readonly<{ error?: unknown }>).error));
      break;
    }
    case 'to': {
      const at = Number(textIn(form, 'at'));
      if (!Number.isSafeInteger(at)) throw new Error('there is no such time');
      // Another move may have been made since the page was shown: the clock never goes back.
      await clock.advance(Math.max(at - before, 0));
      break;
    }
    case 'freeze':
      clock.freeze();
      return `The clock stands at ${utc(before)}.`;
    case 'resume':
      clock.resume();
      return 'The clock runs.';
    default:
      throw new Error(`the clock knows no "${action}"`);
  }
  return `The clock was moved by ${lengthOf(clock.now() - before)}, to ${utc(clock.now())}.`;
}
