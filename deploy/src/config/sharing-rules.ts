/** Checks the keys with which a file shares a project or a topic. */
import { createHash } from 'node:crypto';
import { DATABASE_KEYS } from '../../../shared/src/config/index.ts';
import { type Config, type ConfigProblem, targetsOf } from './config.ts';

export const sharingProblems = (config: Config): ConfigProblem[] => [
  ...findWritesToForeignTopics(config),
  ...findOwnPublishers(config),
  ...findUnsafeSharing(config),
];

function* findWritesToForeignTopics({ topics, functions }: Config): Generator<ConfigProblem> {
  for (const [topic, { existing, project, publishers, outbox }] of Object.entries(topics)) {
    if (project === undefined) continue;
    if (publishers !== undefined) {
      const text = `${topic} has a project, so deploy grants no role on it. Remove publishers`;
      yield { keys: ['topics', topic, 'publishers'], text };
    }
    if (outbox) {
      const text = `${topic} has a project, so no function may publish to it. Remove outbox`;
      yield { keys: ['topics', topic, 'outbox'], text };
    }
    if (!existing) {
      const text = `${topic} has a project, so it must exist already. Remove existing: false`;
      yield { keys: ['topics', topic, 'existing'], text };
    }
    for (const [name, each] of Object.entries(functions)) {
      const publishesToSource = each.from === topic && ['pipeline', 'saga'].includes(each.kind);
      if (!publishesToSource && !targetsOf(each).includes(topic)) continue;
      yield {
        keys: ['functions', name],
        text: `the ${each.kind} function ${name} publishes to ${topic}, but a topic with a project is only read. Use a topic of your own`,
      };
    }
  }
}

/** IAM stores identical grants once, so removing either the entry or the deployment's own grant would revoke both. */
function* findOwnPublishers({
  project,
  deployment,
  topics,
  functions,
  services,
  serviceAccount,
}: Config): Generator<ConfigProblem> {
  const suffix = deployment === undefined ? '' : `-${shortenDeployment(deployment)}`;
  const ownAccounts = [...Object.keys({ ...functions, ...services }), `republisher${suffix}`]
    .map((name) => `${name}-run`)
    .concat(`guarantees-app${suffix}`)
    .map((id) => `${id}@${project}.iam.gserviceaccount.com`);
  for (const [topic, { publishers = [] }] of Object.entries(topics)) {
    for (const email of publishers.filter((each) => each !== serviceAccount && ownAccounts.includes(each)))
      yield {
        keys: ['topics', topic, 'publishers'],
        text: `deploy creates the account ${email} and grants its roles. Remove it from publishers`,
      };
  }
}

/** The same rule as `short_suffix` in terraform/modules/stack/names.tf. */
const shortenDeployment = (name: string): string =>
  name.length <= 8 ? name : name.slice(0, 4) + createHash('sha256').update(name).digest('hex').slice(0, 4);

function* findUnsafeSharing(config: Config): Generator<ConfigProblem> {
  const { deployment, database } = config;
  if (deployment === undefined) return;
  for (const section of ['functions', 'subscribers', 'services'] as const) {
    for (const name of Object.keys(config[section]).filter((each) => each.startsWith('republisher-')))
      yield {
        keys: [section, name],
        text: `the name ${name} is reserved in a named deployment. Choose another`,
      };
  }
  // Under one prefix, each deployment would sweep the other's schedules and outbox, and manage the same indexes.
  if (database.existing && database.prefix === DATABASE_KEYS.prefix.default) {
    yield {
      keys: ['database'],
      text: `another deployment may use the existing database. Set database.prefix, for example to ${deployment}`,
    };
  }
}
