/** The parts of a deployment that decide where a message goes, as they are between two calls of a deployment tool. */
import { lastPart, objectOf, stringOf } from '../google/call.ts';
import type { Resources } from '../google/cloud.ts';
import type { JsonObject } from '../module.ts';
import { listGrants } from '../upgrade.ts';

export type Program = Readonly<{
  /** The revision or version that serves. */
  code: string;
  /** Missing for the republisher. */
  entryPoint?: string;
  variables: Readonly<Record<string, string>>;
}>;

export type Stage = Readonly<{
  topics: readonly string[];
  /** By ID. `pushTo` is a function's name, and `settings` are fields of Pub/Sub's REST API. */
  subscriptions: Readonly<Record<string, Readonly<{ pushTo: string | undefined; settings: JsonObject }>>>;
  /** By name. */
  programs: Readonly<Record<string, Program>>;
}>;

export const REPUBLISHER = 'republisher';

export const CHANGEABLE_SETTINGS: readonly string[] = [
  'ackDeadlineSeconds',
  'deadLetterPolicy',
  'messageRetentionDuration',
  'retryPolicy',
];

const list = (resources: Resources, pattern: RegExp): readonly (readonly [string, JsonObject])[] =>
  [...resources].filter(([key]) => pattern.test(key)).map(([key, each]) => [lastPart(key), each]);

/** The emulators know only one caller. So a topic without the grant is not allowed either, which also makes its tasks retry. */
function readRepublisher(resources: Resources): Program {
  const service = `appengine/apps/demo-project/services/${REPUBLISHER}`;
  const [code = ''] = Object.keys(objectOf(objectOf(resources.get(service)?.['split'])['allocations']));
  const variables = objectOf(resources.get(`${service}/versions/${code}`)?.['envVariables']);
  const grants = listGrants(resources).join('\n');
  const topics = stringOf(variables['ALLOWED_TOPICS'])
    .split(',')
    .filter((id) =>
      new RegExp(`/topics/${id}:\\S* roles/pubsub.publisher \\S+:republisher-run@`).test(grants),
    );
  return { code, variables: { ...(variables as Program['variables']), ALLOWED_TOPICS: topics.join(',') } };
}

export function readStage(resources: Resources): Stage {
  const functions = list(resources, /^cloudfunctions\/.*\/functions\/[^/:]+$/).map(
    ([name, { buildConfig, serviceConfig }]) => ({
      name,
      build: objectOf(buildConfig),
      service: objectOf(serviceConfig),
    }),
  );
  const subscriptions = list(resources, /^pubsub\/.*\/subscriptions\/[^/:]+$/).map(([id, each]) => [
    id,
    {
      pushTo: functions.find(({ service }) => service['uri'] === objectOf(each['pushConfig'])['pushEndpoint'])
        ?.name,
      settings: Object.fromEntries(['topic', ...CHANGEABLE_SETTINGS].map((name) => [name, each[name]])),
    },
  ]);
  const programs = functions.map(({ name, build, service }) => [
    name,
    {
      code: stringOf(service['revision']),
      entryPoint: stringOf(build['entryPoint']),
      variables: service['environmentVariables'],
    },
  ]);
  return structuredClone({
    topics: list(resources, /^pubsub\/.*\/topics\/[^/:]+$/).map(([id]) => id),
    subscriptions: Object.fromEntries(subscriptions),
    programs: { ...Object.fromEntries(programs), [REPUBLISHER]: readRepublisher(resources) },
  });
}
