/**
 * Fails the new revision after each edit that replaces or removes a resource. The old revision must keep its resources
 * and roles, unless the plan has named their loss. The rows edit one deployment in turn.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { addNetwork, addSecret } from './deploy-command/own-resources.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { lastPart, listOf, objectOf, stringOf } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const PUBSUB = 'pubsub/projects/demo-project';

let startError: string | undefined;
const apis = await googleApis(undefined, { startRevision: () => startError });
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

const FIRST = {
  billing: {} as object,
  /** Adds a subscriber with Redis and both queues. */
  hasMail: !fullOnly.skip,
  topics: { audit: { existing: true } } as object,
  secret: 'key-a',
  /** The last service runs the subscribers. */
  services: ['worker'],
};
let release = FIRST;
let tag = 1;

async function deploy(expected: number, options: Parameters<typeof project.deploy>[1]): Promise<string> {
  const { billing, hasMail, topics, secret, services } = release;
  const subscribers = {
    billing: { topic: 'orders', later: false, ...billing },
    ...(hasMail && {
      mail: { topic: 'orders', once: true, store: 'redis', later: true },
      ledger: { topic: 'orders', inOrder: true, later: false },
    }),
  };
  const service = {
    command: 'node main.mjs',
    image: `images.example/shop:${tag}`,
    mount: '/pubsub',
    env: { KEY: { secret } },
  };
  const config = {
    project: 'demo-project',
    region: 'europe-west1',
    alerts: false,
    topics: { orders: {}, ...topics },
    subscribers,
    services: Object.fromEntries(
      services.map((name) => [
        name,
        { ...service, ...(name === services.at(-1) && { subscribers: Object.keys(subscribers) }) },
      ]),
    ),
    ...(hasMail && {
      stores: { redis: { create: true }, network: 'default' },
      republisher: { image: 'images.example/republisher:1' },
    }),
  };
  const { code, output } = await project.deploy(JSON.stringify(config), options);
  assert.equal(code, expected, output);
  return output;
}

const isPushed = (subscription?: JsonObject): boolean =>
  'pushEndpoint' in objectOf(subscription?.['pushConfig']);

/** Lists the live resources and roles that a service can depend on, in the plan's words. */
const listDependencies = (service: string): string[] =>
  [...apis.resources].flatMap(([key, resource]) => {
    const name = lastPart(key).replace(':policy', '');
    if (key.endsWith(':policy'))
      return listOf(resource['bindings'])
        .filter(({ members }) => new RegExp(`:${service}-(run|push)@`).test(JSON.stringify(members)))
        .map(({ role }) => `${stringOf(role)} on ${name}`);
    if (key.startsWith('run/')) return key.endsWith(`/services/${service}`) ? `service ${name}` : [];
    const kind = /\/(subscription|topic|queue|instance)s\/[^/]+$/.exec(key)?.[1];
    return kind === undefined || (kind === 'subscription' && !isPushed(resource)) ? [] : `${kind} ${name}`;
  });

type Row = Readonly<{
  edit: Partial<typeof FIRST>;
  retire?: readonly string[];
  /** The ID of the replacement that must hold the messages. */
  paused?: string;
  /** A part of the plan. Without it and `paused`, the plan must have no warning. */
  warning?: RegExp;
  /** A part of the output of the release that succeeds. */
  report?: RegExp;
}>;

const replacing = (billing: object, paused = 'invoices'): Row => ({
  edit: { billing },
  retire: ['billing'],
  paused,
});
const ROWS: Readonly<Record<string, Row>> = {
  'a changed filter': replacing({ filter: 'attributes.kind = "paid"' }, 'billing'),
  'removed subscribers with their store and queues': {
    edit: { hasMail: false },
    retire: ['mail', 'ledger', 'republisher', 'stores/redis'],
    warning: /can lose these.*Redis instance/s,
  },
  'a changed subscription ID': replacing({ subscription: 'invoices' }),
  'a changed secret': {
    edit: { secret: 'key-b' },
    warning: /loses access to a secret/,
    report: /roll back to .*binding key-a .* && .*update-traffic/,
  },
  'a renamed service': { edit: { services: ['backend'] }, warning: /worker is deleted before/ },
  'a subscriber that moves to an added service': {
    edit: { services: ['backend', 'shop'] },
    warning: /can lose these/,
  },
  'a removed existing topic': { edit: { topics: {} }, warning: /publisher on audit/ },
  'a changed topic': replacing({ topic: 'payments' }),
  'added ordering keys': replacing({ orderingKeys: true }),
  'only new code': { edit: {} },
};

async function failAndRepair({
  edit,
  retire = [],
  paused,
  warning,
  report,
}: Row): Promise<readonly string[]> {
  const service = release.services.at(-1) ?? '';
  const dependencies = listDependencies(service);
  release = { ...release, ...edit, billing: { ...release.billing, ...edit.billing } };
  tag++;
  startError = 'The container exited with 1.';
  const output = await deploy(1, { yes: true, retire }).finally(() => (startError = undefined));
  const remaining = listDependencies(service);
  const lost = dependencies.filter((each) => !remaining.includes(each));
  const replacement = apis.resources.get(`${PUBSUB}/subscriptions/${paused}`);
  // A removal that the failed release did not finish needs its `--retire` again.
  const stop = retire.length > 0 && !paused ? await deploy(1, { yes: true }) : '';
  const unfinished = retire.filter((name) => stop.includes(`--retire ${name}`));
  const repaired = await deploy(0, { yes: true, retire: unfinished });

  const [, notes = '', error = ''] = /Full plan:(.*?)^error:(.*)/ms.exec(output) ?? [];
  assert.match(error, /container exited with 1/);
  // The loss of a service includes its roles, and a changed ID is named in quotes.
  for (const each of lost.includes(`service ${service}`) ? [`service ${service}`] : lost)
    assert.ok(notes.replaceAll('from "', '').includes(each), `The plan does not name ${each}:\n${notes}`);
  assert.equal(error.includes('keeps serving'), lost.length === 0, error);
  if (paused) {
    assert.ok(replacement && !isPushed(replacement));
    for (const text of [notes, error])
      assert.match(text, new RegExp(`${paused} holds its messages.*--retire replaces it again`));
    assert.ok(isPushed(apis.resources.get(`${PUBSUB}/subscriptions/${paused}`)));
    assert.doesNotMatch(repaired, /(create|replace) +subscription/);
  } else if (warning) assert.match(notes, warning);
  else assert.doesNotMatch(notes + repaired, /Warning/);
  if (report) assert.match(repaired, report);
  assert.match(await deploy(0, { dryRun: true }), /No changes/);
  return lost;
}

describe('a failed release takes nothing from the old revision unannounced', needsProvider, () => {
  before(async () => {
    for (const id of ['key-a', 'key-b']) addSecret(apis.resources, id);
    addNetwork(apis.resources, 'default', ['default']);
    apis.resources.set(`${PUBSUB}/topics/audit`, { name: 'projects/demo-project/topics/audit' });
    await deploy(0, { yes: true });
  });

  for (const [index, [title, row]] of Object.entries(ROWS).entries()) {
    test(`after ${title}`, index === 0 ? {} : fullOnly, async (t) => {
      t.diagnostic(`Lost or paused: ${(await failAndRepair(row)).join(', ') || 'nothing'}`);
    });
  }
});
