/** Checks the recorded plans and the module sources for the requirements of a first deployment. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { at, text } from './facts/values.ts';
import { blocksOf, readModules } from './module.ts';
import { KEPT, readPlan } from './plans.ts';
import { TERRAFORM_FOLDER } from './terraform.ts';

const modules = await readModules(TERRAFORM_FOLDER);
const plans = await Promise.all(KEPT.map(readPlan));
const planned = (type: string) =>
  plans.flatMap(({ resources }) =>
    resources.filter((each) => each.type === type).map(({ values }) => values),
  );

test('no module reads an attribute of an IAM grant, because the provider rewrites them during apply', () => {
  for (const { name, resources, locals, outputs, calls } of modules.values()) {
    const source = JSON.stringify([resources, [...locals], [...outputs], [...calls]]);
    assert.equal(/_iam_member\.\w+(\[[^\]]*\])?\.\w+/.exec(source)?.[0], undefined, name);
  }
});

test('the default App Engine account gets its build roles only through conditional IAM bindings', () => {
  const grants = planned('google_project_iam_member')
    .filter(({ member }) => member === 'serviceAccount:demo-project@appspot.gserviceaccount.com')
    .map((grant) => `${text(grant['role'])} as ${text(at(grant, 'condition', 'title'))}`);
  assert.deepEqual(
    new Set(grants),
    new Set([
      'roles/artifactregistry.writer as republisher-builds',
      'roles/logging.logWriter as republisher-builds',
    ]),
  );
});

test('the build account can read every bucket in which Google stages sources', () => {
  const grant = planned('google_project_iam_member').find(
    (each) => at(each, 'condition', 'title') === 'builds',
  );
  assert.deepEqual(text(at(grant, 'condition', 'expression')).match(/(?<=buckets\/)[\w-]+/g), [
    'gcf-v2-sources-',
    'gcf-v2-uploads-',
    'run-sources-',
  ]);
});

test('the sweep job has no retry_config, because Google drops it and every plan would show a change', () => {
  const job = modules
    .get('modules/sweep')
    ?.resources.find(({ type }) => type === 'google_cloud_scheduler_job');
  assert.deepEqual(blocksOf(job!.body, 'retry_config'), []);
});

test('the default runtime is nodejs24', () => {
  const runtimes = [
    ...planned('google_cloudfunctions2_function').map((each) => at(each, 'build_config', 'runtime')),
    ...planned('google_app_engine_standard_app_version').map((each) => each['runtime']),
  ];
  assert.deepEqual(new Set(runtimes), new Set(['nodejs24']));
});

test('the App Engine stub service returns 503 for GET and POST requests', async (t) => {
  const server = createServer();
  t.after(() => server.close());
  // The stub service would listen on every network interface. This fake `http` module attaches its request listener to
  // a loopback server instead.
  const http = {
    createServer: (listener: RequestListener) => ({
      listen: (port: string) => server.on('request', listener).listen(Number(port), '127.0.0.1'),
    }),
  };
  const source = text(at(modules.get('modules/republisher')?.locals.get('stub_files'), 'index.js'));
  runInNewContext(source, { require: () => http, process: { env: { PORT: '0' } } });
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  for (const method of ['GET', 'POST'])
    assert.equal((await fetch(`http://127.0.0.1:${port}/any/path`, { method })).status, 503);
});
