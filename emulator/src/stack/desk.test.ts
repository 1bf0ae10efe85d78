/**
 * Tests that Desk's pages go through the control server's origin check, and that Desk's code is loaded on the first
 * page request.
 */
import assert from 'node:assert/strict';
import { request as httpRequest } from 'node:http';
import { test } from 'node:test';
import { startControl } from './control/control.ts';
import { type DeskPorts, deskPages } from './desk.ts';

const PORTS = {} as DeskPorts;

type Answer = Readonly<{ status: number; type: string; body: string }>;

function ask(
  url: string,
  method: string,
  headers: Readonly<Record<string, string>>,
  body = '',
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest(url, { method, headers }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (part: string) => (text += part));
      response.on('end', () =>
        resolve({
          status: response.statusCode ?? 0,
          type: response.headers['content-type'] ?? '',
          body: text,
        }),
      );
    });
    sent.on('error', reject).end(body);
  });
}

test('Desk is loaded once, on the first page request, and receives each request unchanged', async (t) => {
  let loads = 0;
  const pages = deskPages(async () => {
    loads += 1;
    return (ports) => async (request) =>
      new Response(
        `${ports === PORTS} ${request.method} ${new URL(request.url).pathname} ${await request.text()}`,
        {
          headers: { 'content-type': 'text/plain' },
        },
      );
  }, PORTS);
  const control = await startControl(0, [], {}, pages);
  t.after(control.close);
  assert.equal((await ask(`${control.url}/healthz`, 'GET', {})).status, 200);
  assert.equal(loads, 0);
  for (const path of ['/', '/desk', '/desk/log']) {
    assert.equal((await ask(control.url + path, 'GET', {})).body, `true GET ${path} `);
  }
  assert.equal(
    (await ask(`${control.url}/desk/publish`, 'POST', {}, 'a=b')).body,
    'true POST /desk/publish a=b',
  );
  assert.equal(loads, 1);
  assert.equal((await ask(`${control.url}/desktop`, 'GET', {})).status, 404, 'no page of the desk');
});

test('cross-site requests to Desk get 403 and do not load Desk', async (t) => {
  let loads = 0;
  const pages = deskPages(async () => {
    loads += 1;
    return () => async () => new Response('reached');
  }, PORTS);
  const control = await startControl(0, [], {}, pages);
  t.after(control.close);
  const { host } = new URL(control.url);
  for (const headers of [
    { host: 'rebound.example' },
    { host, origin: 'https://example.org' },
    { host, origin: 'null' },
    { host, 'sec-fetch-site': 'cross-site' },
    { host, 'sec-fetch-site': 'same-site' },
  ]) {
    for (const [method, path] of [
      ['GET', '/'],
      ['GET', '/desk/'],
      ['POST', '/desk/publish'],
      ['POST', '/desk/reset'],
    ] as const) {
      assert.equal(
        (await ask(control.url + path, method, headers)).status,
        403,
        `${method} ${path} ${JSON.stringify(headers)}`,
      );
    }
  }
  assert.equal(loads, 0);
  const own = { host, origin: `http://${host}`, 'sec-fetch-site': 'same-origin' };
  assert.equal((await ask(`${control.url}/desk/publish`, 'POST', own)).body, 'reached');
});

test('if Desk fails to load, the response is a plain-text 500 and the next request retries the load', async (t) => {
  let loads = 0;
  const pages = deskPages(async () => {
    loads += 1;
    if (loads === 1) throw new Error('<b>no such file</b>');
    return () => async () => new Response('here');
  }, PORTS);
  const control = await startControl(0, [], {}, pages);
  t.after(control.close);
  const failed = await ask(`${control.url}/desk/`, 'GET', {});
  assert.deepEqual(failed, {
    status: 500,
    type: 'text/plain; charset=utf-8',
    body: 'Desk failed: <b>no such file</b>\n',
  });
  assert.equal((await ask(`${control.url}/desk/`, 'GET', {})).body, 'here');
});

test('a control server without Desk returns 404 for /desk/', async (t) => {
  const control = await startControl(0, [], {});
  t.after(control.close);
  const { status, body } = await ask(`${control.url}/desk/`, 'GET', {});
  assert.equal(status, 404);
  assert.match(body, /Unknown path \/desk\//);
});
