/** Checks the Postgres and Redis stores of a config file for a deployment, and tells the user how to connect to them. */
import type { Config } from '../config/index.ts';
import {
  DECLARABLE_STORES,
  type DeclarableStore,
  POSTGRES_SIZE_KEYS,
  REDIS_SIZE_KEYS,
} from '../../../shared/src/config/index.ts';

/** Secret IDs, keyed by the environment variable or file path through which the user's code reads them. */
export type MountedSecrets = Readonly<Record<string, string>>;

const REDIS_CERTIFICATE = '/etc/redis/ca.pem';

/** Eight days of records with 160 to 170 bytes then fill about 75% of Redis, which stays below the alert at 80%. */
const MESSAGES_PER_SECOND_PER_GB = 7;

/** Returns the stores that name an existing instance, each with the ID of its secret. */
export const storeSecrets = ({ stores }: Config): readonly (readonly [DeclarableStore, string])[] =>
  DECLARABLE_STORES.flatMap((store) => {
    const secret = stores[store]?.secret;
    return secret === undefined ? [] : [[store, secret] as const];
  });

export const createdStores = ({ stores }: Config): readonly DeclarableStore[] =>
  DECLARABLE_STORES.filter((store) => Boolean(stores[store]?.create));

/** Throws if a store has no instance to deploy with. `dev` accepts such a store, because it starts its own server. */
export function checkStores(config: Config, route: 'terraform' | 'gcloud' = 'terraform'): void {
  const alternative =
    route === 'gcloud'
      ? '. With gcloud, you create the instance yourself'
      : ', or set `create: true` and `stores.network`';
  const problems = DECLARABLE_STORES.flatMap((store) => {
    const instance = config.stores[store];
    return instance === undefined || instance.secret !== undefined || instance.create
      ? []
      : `${config.locate(['stores', store])}: stores.${store} has no instance to deploy with. Set \`secret\` to the ID of a Secret Manager secret that holds its URL${alternative}.`;
  });
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

/** Returns the advice for a file that does not say who creates its Postgres tables, which `dev` always creates itself. */
export function findMissingMigration(
  { stores: { postgres }, locate }: Config,
  route: 'terraform' | 'gcloud' = 'terraform',
): readonly string[] {
  if (postgres === undefined || postgres.migrate !== undefined) return [];
  const yourself = `run "npx pubsub-guarantees migrate" with the database's URL in DATABASE_URL`;
  const remedy =
    route === 'gcloud'
      ? `With gcloud, ${yourself}, and add \`migrate: false\`.`
      : `Add \`migrate: true\`, and the deployment creates and updates them. That needs a Node project with pubsub-guarantees and pg. Otherwise add \`migrate: false\`, and ${yourself}.`;
  return [
    `${locate(['stores', 'postgres'])}: stores.postgres does not say who creates the toolkit's tables, and messages fail until they exist. ${remedy}`,
  ];
}

/** Returns the steps for existing instances, which a plan without credentials cannot check. */
export const storePrerequisites = (config: Config): readonly string[] =>
  storeSecrets(config).map(([store, secret]) => {
    const { network, postgres } = config.stores;
    const hasRoute = network !== undefined || (store === 'postgres' && postgres?.instance !== undefined);
    const advice = hasRoute ? '' : ' If the instance has only a private address, set `stores.network`.';
    return `Save the URL of your ${store} instance in the Secret Manager secret ${secret}.${advice}`;
  });

/** Returns notes for the plan: the size of each created instance, and the parts that cannot use `instance`. */
export const describeStores = (config: Config): readonly string[] => [
  ...describePostgresSize(config),
  ...describeRedisSize(config),
  ...describeMissingSockets(config),
];

function describePostgresSize({ stores: { postgres } }: Config): readonly string[] {
  if (!postgres?.create) return [];
  const defaultTier = POSTGRES_SIZE_KEYS.tier.default;
  const { tier = defaultTier, standby = POSTGRES_SIZE_KEYS.standby.default } =
    postgres.create === true ? {} : postgres.create;
  const price =
    tier === defaultTier
      ? `Its 2 vCPUs and 7.5 GiB cost roughly $${standby ? 200 : 100} a month. For a smaller instance, set \`create: { tier: db-g1-small, standby: false }\`.`
      : 'See https://cloud.google.com/sql/pricing for its price.';
  return [`Postgres runs on Cloud SQL as ${tier}, ${standby ? 'with' : 'without'} a standby. ${price}`];
}

function describeRedisSize({ stores: { redis } }: Config): readonly string[] {
  if (!redis?.create) return [];
  const { memoryGb = REDIS_SIZE_KEYS.memoryGb.default } = redis.create === true ? {} : redis.create;
  return [
    `Redis has ${memoryGb} GB, enough for about ${MESSAGES_PER_SECOND_PER_GB * memoryGb} messages a second at the default retention. When it is full, messages fail. For more, set \`create: { memoryGb: N }\`.`,
  ];
}

/** Desk's worker has no socket either, but it stores dead letters in Firestore. */
function describeMissingSockets({ stores, functions, desk, locate }: Config): readonly string[] {
  const parts = [
    ...Object.keys(functions)
      .filter((name) => functions[name]?.store === 'postgres')
      .map((name) => `the function ${name}`),
    ...(typeof desk === 'object' ? ["Desk's pages"] : []),
  ];
  if (stores.postgres?.instance === undefined || parts.length === 0) return [];
  return [
    `${locate(['stores', 'postgres', 'instance'])}: warning: ${new Intl.ListFormat('en').format(parts)} cannot connect to Postgres through /cloudsql, which only services get. Put the instance's private address in the URL, and replace \`instance\` with \`stores.network\`.`,
  ];
}

/** Returns the lines to print after a deployment. They name secrets and never contain a URL. */
export function describeConnections(
  { region, stores: { network, subnetwork = network, hostProject } }: Config,
  secrets: MountedSecrets,
): readonly string[] {
  if (Object.keys(secrets).length === 0) return [];
  const host = hostProject === undefined ? '' : ` of the project ${hostProject}`;
  return [
    '\nMount these secrets (on Cloud Run, with --set-secrets):',
    ...Object.entries(secrets).map(([target, secret]) => `  ${target}=${secret}:latest`),
    // Memorystore's certificates are signed by a private authority.
    ...(REDIS_CERTIFICATE in secrets
      ? [
          `Set NODE_EXTRA_CA_CERTS=${REDIS_CERTIFICATE}, and create the client with new Redis(url, { ...redisTls(url), socketTimeout: 5_000 }). Import redisTls from pubsub-guarantees/dedup/redis.`,
        ]
      : []),
    ...(network === undefined
      ? []
      : [
          `Connect your code to the network ${network}${host}, through the subnetwork ${subnetwork} in ${region}.`,
        ]),
  ];
}

/** Returns the commands that create the Postgres tables, unless `migrate` has created them. */
export function describeMigration(
  { project, stores: { network, postgres } }: Config,
  secrets: MountedSecrets,
): readonly string[] {
  const read = (secret: string) =>
    `gcloud secrets versions access latest --secret=${secret} --project=${project}`;
  const { DATABASE_URL: databaseSecret, '/etc/postgres/ca.pem': certificateSecret } = secrets;
  if (databaseSecret === undefined || postgres?.migrate) return [];
  return [
    `\nCreate or update the Postgres tables${network === undefined ? '' : ' from a machine in that network'}. Until they exist, messages that need them fail and are retried.`,
    // The URL of a created instance names this file.
    ...(certificateSecret === undefined
      ? []
      : [`  sudo mkdir -p /etc/postgres && ${read(certificateSecret)} | sudo tee /etc/postgres/ca.pem`]),
    ...(postgres?.instance === undefined
      ? []
      : [`  # Needs the Cloud SQL Auth Proxy: cloud-sql-proxy --unix-socket /cloudsql ${postgres.instance}`]),
    `  DATABASE_URL="$(${read(databaseSecret)})" \\`,
    '    npx pubsub-guarantees migrate',
    'With `migrate: true` under stores.postgres, a deployment with Terraform does this for you.',
  ];
}
