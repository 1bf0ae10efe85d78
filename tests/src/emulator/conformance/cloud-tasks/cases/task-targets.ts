/** CreateTask: validation and defaults of HTTP and App Engine requests. */
import assert from 'node:assert/strict';
import { createTask, later, openQueue, refused, section, type TasksCase } from '../section.ts';
import { APP_ENGINE_REQUEST, HTTP_REQUEST, RECORDED, TASK } from '../sources.ts';
import type { TasksWorld } from '../world.ts';

async function http(world: TasksWorld, request: object) {
  await openQueue(world);
  const httpRequest = { url: world.target.url, ...request };
  const created = await createTask(world, { scheduleTime: later(world, 1_000), httpRequest });
  return created.httpRequest;
}
async function appEngine(world: TasksWorld, appEngineHttpRequest: object) {
  await openQueue(world);
  const created = await createTask(world, { scheduleTime: later(world, 1_000), appEngineHttpRequest });
  return created.appEngineHttpRequest;
}
const BODY = Buffer.from('body');
const METHODS = ['POST', 'GET', 'HEAD', 'PUT', 'DELETE', 'PATCH', 'OPTIONS'] as const;
const METHODS_WITH_BODY = { http: ['POST', 'PUT', 'PATCH'], appEngine: ['POST', 'PUT'] } as const;

const ofHttp = section('Creating HTTP tasks');

export const httpTargetCases: readonly TasksCase[] = [
  ofHttp('CreateTask returns INVALID_ARGUMENT for an empty URL', RECORDED, async (world) => {
    await refused(http(world, { url: '' }), 'INVALID_ARGUMENT', 'HttpRequest.url is required.');
  }),
  ofHttp('CreateTask returns INVALID_ARGUMENT for a URL without a scheme', RECORDED, async (world) => {
    const text = "HttpTarget.url must start with 'http://' or 'https://'.";
    await refused(http(world, { url: 'a.example/task' }), 'INVALID_ARGUMENT', text);
  }),
  ofHttp(
    'CreateTask returns INVALID_ARGUMENT for a URL scheme other than http or https',
    RECORDED,
    async (world) => {
      const text = "HttpTarget.url must start with 'http://' or 'https://'.";
      await refused(http(world, { url: 'ftp://a.example/task' }), 'INVALID_ARGUMENT', text);
    },
  ),
  ofHttp('CreateTask accepts a URL with an invalid percent escape', RECORDED, async (world) => {
    await http(world, { url: `${world.target.url}/%zz` });
  }),
  ofHttp('CreateTask accepts an https URL', HTTP_REQUEST, async (world) => {
    await http(world, { url: 'https://a.example/task' });
  }),
  ofHttp('CreateTask returns INVALID_ARGUMENT for a task without a target', TASK, async (world) => {
    await openQueue(world);
    await refused(world.call('CreateTask', { parent: world.queue, task: {} }), 'INVALID_ARGUMENT');
  }),
  ofHttp('the method of an HTTP task is POST by default', HTTP_REQUEST, async (world) => {
    assert.equal((await http(world, {}))?.httpMethod, 'POST');
  }),
  ...METHODS.map((httpMethod) =>
    ofHttp(
      METHODS_WITH_BODY.http.some((name) => name === httpMethod)
        ? `accepts a body with ${httpMethod}`
        : `accepts ${httpMethod}, and refuses a body with it`,
      HTTP_REQUEST,
      async (world) => {
        if (METHODS_WITH_BODY.http.some((name) => name === httpMethod)) {
          assert.equal((await http(world, { httpMethod, body: BODY }))?.httpMethod, httpMethod);
          return;
        }
        assert.equal((await http(world, { httpMethod }))?.httpMethod, httpMethod);
        const httpRequest = { url: world.target.url, httpMethod, body: BODY };
        await refused(createTask(world, { httpRequest }), 'INVALID_ARGUMENT', /body/i);
      },
    ),
  ),
  ofHttp('CreateTask returns INVALID_ARGUMENT for an unknown HTTP method', HTTP_REQUEST, async (world) => {
    await refused(http(world, { httpMethod: 99 }), 'INVALID_ARGUMENT');
  }),
  ofHttp('the created task has a User-Agent header and no default Content-Type', RECORDED, async (world) => {
    assert.deepEqual(
      { ...(await http(world, { body: BODY }))?.headers },
      { 'User-Agent': 'Google-Cloud-Tasks' },
    );
  }),
  ofHttp(
    "the created task keeps the caller's Content-Type and custom headers",
    HTTP_REQUEST,
    async (world) => {
      const headers = { 'Content-Type': 'application/json', 'X-Mine': 'a, b' };
      assert.deepEqual(
        { ...(await http(world, { headers, body: BODY }))?.headers },
        { ...headers, 'User-Agent': 'Google-Cloud-Tasks' },
      );
    },
  ),
  ofHttp(
    'CreateTask returns INVALID_ARGUMENT for an invalid header name or value',
    HTTP_REQUEST,
    async (world) => {
      await refused(http(world, { headers: { 'X-Mine': 'a\r\nX-Other: b' } }), 'INVALID_ARGUMENT');
      await refused(
        createTask(world, { httpRequest: { url: world.target.url, headers: { 'not a name': 'a' } } }),
        'INVALID_ARGUMENT',
      );
    },
  ),
];

const ofAppEngine = section('Creating App Engine tasks');

export const appEngineTargetCases: readonly TasksCase[] = [
  ofAppEngine('the relative URI of an App Engine task is / by default', APP_ENGINE_REQUEST, async (world) => {
    assert.equal((await appEngine(world, {}))?.relativeUri, '/');
  }),
  ofAppEngine(
    'CreateTask accepts an App Engine relative URI with a query string',
    APP_ENGINE_REQUEST,
    async (world) => {
      assert.equal((await appEngine(world, { relativeUri: '/a/b?c=d' }))?.relativeUri, '/a/b?c=d');
    },
  ),
  ofAppEngine(
    'CreateTask returns INVALID_ARGUMENT for a relative URI that does not begin with /',
    APP_ENGINE_REQUEST,
    async (world) => {
      await refused(appEngine(world, { relativeUri: 'a' }), 'INVALID_ARGUMENT', /relativeUri/);
    },
  ),
  ofAppEngine(
    'CreateTask returns INVALID_ARGUMENT for a space in a relative URI',
    APP_ENGINE_REQUEST,
    async (world) => {
      await refused(appEngine(world, { relativeUri: '/a b' }), 'INVALID_ARGUMENT', /relativeUri/);
    },
  ),
  ofAppEngine('CreateTask accepts a relative URI of 2,083 characters', APP_ENGINE_REQUEST, async (world) => {
    await appEngine(world, { relativeUri: '/'.padEnd(2_083, 'a') });
  }),
  ofAppEngine('CreateTask rejects a relative URI of 2,084 characters', APP_ENGINE_REQUEST, async (world) => {
    await refused(appEngine(world, { relativeUri: '/'.padEnd(2_084, 'a') }), 'INVALID_ARGUMENT', /2083/);
  }),
  ofAppEngine('the method of an App Engine task is POST by default', APP_ENGINE_REQUEST, async (world) => {
    assert.equal((await appEngine(world, {}))?.httpMethod, 'POST');
  }),
  ...METHODS.map((httpMethod) =>
    ofAppEngine(
      METHODS_WITH_BODY.appEngine.some((name) => name === httpMethod)
        ? `accepts a body with ${httpMethod}`
        : `accepts ${httpMethod}, and refuses a body with it`,
      APP_ENGINE_REQUEST,
      async (world) => {
        if (METHODS_WITH_BODY.appEngine.some((name) => name === httpMethod)) {
          await appEngine(world, { httpMethod, body: BODY });
          return;
        }
        assert.equal((await appEngine(world, { httpMethod }))?.httpMethod, httpMethod);
        await refused(
          createTask(world, { appEngineHttpRequest: { httpMethod, body: BODY } }),
          'INVALID_ARGUMENT',
          /body/i,
        );
      },
    ),
  ),
  ofAppEngine(
    'an App Engine task with a body gets Content-Type and Content-Length headers',
    APP_ENGINE_REQUEST,
    async (world) => {
      const { headers = {} } = (await appEngine(world, { body: BODY })) ?? {};
      assert.deepEqual(
        [headers['Content-Type'], headers['Content-Length']],
        ['application/octet-stream', '4'],
      );
    },
  ),
  ofAppEngine(
    'an App Engine task without a body gets no Content-Type or Content-Length header',
    APP_ENGINE_REQUEST,
    async (world) => {
      const { headers = {} } = (await appEngine(world, {})) ?? {};
      assert.deepEqual(Object.keys(headers), ['User-Agent']);
    },
  ),
  ofAppEngine(
    "CreateTask appends App Engine's User-Agent to the caller's User-Agent header",
    APP_ENGINE_REQUEST,
    async (world) => {
      const { headers = {} } = (await appEngine(world, { headers: { 'User-Agent': 'mine' } })) ?? {};
      assert.equal(headers['User-Agent'], 'mine AppEngine-Google; (+http://code.google.com/appengine)');
    },
  ),
  ofAppEngine(
    "CreateTask derives an App Engine task's host from its service, version and instance",
    TASK,
    async (world) => {
      const request = await appEngine(world, {
        appEngineRouting: { service: 'worker', version: 'v1', instance: '2' },
      });
      assert.equal(request?.appEngineRouting['host'], '2.v1.worker.demo-project.appspot.com');
    },
  ),
  ofAppEngine("an App Engine task without routing gets the default service's host", TASK, async (world) => {
    assert.equal((await appEngine(world, {}))?.appEngineRouting['host'], 'demo-project.appspot.com');
  }),
];
