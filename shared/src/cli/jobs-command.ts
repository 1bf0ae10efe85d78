/** The `jobs` commands. */
import { choice, required } from '../core/parameters.ts';
import { isJobId } from '../jobs/job.ts';
import { closeAfter } from './close-after.ts';
import { type Command, commandGroup } from './command.ts';
import {
  checkPostgresUrl,
  type DatabaseLocation,
  isMongodb,
  parseIdentifier,
  readDatabase,
  schemaParameter,
} from './database-options.ts';
import { PRINT_SQL_FLAG } from './migrate-commands.ts';
import * as p from './parameters.ts';
import type { AdditionalStoreName, Grants, JobsCommand } from './run-jobs.ts';

function checkDatabaseUrl(url: string, label: string): string {
  if (!isMongodb(url)) return checkPostgresUrl(url, label);
  // Without a name, the driver would use the database `test`.
  if (/^[^/]+\/\/[^/]+\/[^?]/.test(url)) return url;
  throw new Error(`${label} names no database. Expected: mongodb://user@host:27017/database.`);
}

function postgresOnlyOption(operation: JobsCommand): string | undefined {
  if (operation.kind === 'work' && operation.directUrl !== undefined) return '--direct-url';
  if (operation.kind !== 'migrate') return undefined;
  if (operation.print) return '--print';
  if (operation.also.length > 0) return '--also';
  return Object.keys(operation.grants).length > 0 ? '--grant' : undefined;
}

const URL_HELP = 'postgresql://user@host:5432/database or mongodb://user@host:27017/database';

const jobsSubcommand = commandGroup({
  target: 'jobs',
  parameters: {
    url: { ...p.customParameter(URL_HELP, checkDatabaseUrl, 'URL'), variable: 'DATABASE_URL' },
    schema: schemaParameter('the Postgres schema or MongoDB collection', 'jobs'),
    json: p.JSON_OUTPUT,
  },
  read(input, operation: JobsCommand, environment) {
    const unsupportedOption = isMongodb(input.url) ? postgresOnlyOption(operation) : undefined;
    if (unsupportedOption !== undefined) throw new Error(`${unsupportedOption} does not work with MongoDB.`);
    const onlyPrintsSql = operation.kind === 'migrate' && operation.print;
    const database: DatabaseLocation = onlyPrintsSql
      ? { schema: input.schema }
      : readDatabase(input, environment);
    return { ...database, command: operation };
  },
  async run({ command: operation, ...database }) {
    if (operation.kind === 'work') return (await import('./work-jobs.ts')).workJobs(database, operation);
    if (operation.kind === 'migrate' && operation.print) {
      const { printJobsMigration } = await import('./postgres-migrate.ts');
      return printJobsMigration(database.schema, operation.grants, operation.also);
    }
    const [{ openJobs }, { runJobs }] = await Promise.all([
      isMongodb(database.url) ? import('./mongodb-jobs.ts') : import('./postgres-jobs.ts'),
      import('./run-jobs.ts'),
    ]);
    const { close, ...ports } = await openJobs(database);
    return closeAfter(runJobs(ports, operation), close);
  },
});

const jobIdParameter = (help: string) =>
  p.customParameter(help, (text, label) =>
    isJobId(text) ? text : p.reject(label, text, 'a job ID from "jobs list"'),
  );

const LIST_PARAMETERS = {
  role: p.string('filter by role'),
  page: jobIdParameter(p.PAGE_TOKEN.help),
  pageSize: p.PAGE_SIZE,
};
const ADDITIONAL_STORE_NAMES: readonly AdditionalStoreName[] = ['outbox', 'inbox', 'sagas', 'claims'];

const parseAdditionalStores = (text: string, label: string): readonly AdditionalStoreName[] =>
  text
    .split(',')
    .map(
      (name) =>
        ADDITIONAL_STORE_NAMES.find((storeName) => storeName === name) ??
        p.reject(label, name, ADDITIONAL_STORE_NAMES.join(', ')),
    );

/** Several grants for the same account add up. */
function parseGrants(texts: readonly string[]): Grants {
  const grants = new Map<string, Grants[string]>();
  for (const text of texts) {
    const [, account = '', roles = ''] =
      /^([^=]+)=(\*|[\w.-]+(?:,[\w.-]+)*)$/.exec(text) ??
      p.reject('--grant', text, 'ACCOUNT=ROLE,ROLE or ACCOUNT=*');
    const existingRoles = grants.get(parseIdentifier(account, 'The account in --grant')) ?? [];
    grants.set(
      account,
      existingRoles === '*' || roles === '*' ? '*' : [...existingRoles, ...roles.split(',')],
    );
  }
  return Object.fromEntries(grants);
}

const singleJobCommand = (kind: 'show' | 'cancel', summary: string): Command =>
  jobsSubcommand({
    name: `jobs ${kind}`,
    usesDev: kind === 'show',
    summary,
    example: '17',
    parameters: { id: required(jobIdParameter('the job ID')) },
    operands: ['id'],
    read: ({ id }) => ({ kind, id }),
  });

const deadJobsCommand = (kind: 'relaunch' | 'discard', summary: string): Command =>
  jobsSubcommand({
    name: `jobs ${kind}`,
    summary,
    example: '17 18',
    parameters: { id: required(p.repeatableParameter(jobIdParameter('the IDs of dead jobs'))) },
    operands: ['id'],
    read: ({ id }) => ({ kind, ids: id }),
  });

export const JOBS_COMMANDS: readonly Command[] = [
  jobsSubcommand({
    name: 'jobs list',
    usesDev: true,
    summary: 'List unfinished jobs, newest first.',
    example: '--role export --state waiting',
    parameters: { state: choice('filter by state', ['ready', 'running', 'waiting']), ...LIST_PARAMETERS },
    read: ({ state, role, page, pageSize }) => ({
      kind: 'list',
      query: { pageSize, ...p.omitUndefined({ pageToken: page, state, role }) },
    }),
  }),
  singleJobCommand('show', 'Show the payload, lease, last error and runs of a job.'),
  singleJobCommand('cancel', 'Cancel a job. Prints cancelled, requested (the job is running) or tooLate.'),
  jobsSubcommand({
    name: 'jobs dead',
    usesDev: true,
    summary: 'List dead jobs with their errors, newest first.',
    example: '--role export',
    parameters: LIST_PARAMETERS,
    read: ({ role, page, pageSize }) => ({ kind: 'dead', pageSize, ...p.omitUndefined({ page, role }) }),
  }),
  deadJobsCommand('relaunch', 'Run dead jobs again, with the same ID and key.'),
  deadJobsCommand('discard', 'Delete dead jobs permanently.'),
  jobsSubcommand({
    name: 'jobs health',
    usesDev: true,
    summary: 'Check the backlog, pick-up time and snapshot age. Exits with code 1 on a problem.',
    example: '--backlog 500 --pick-up-p95 10s',
    parameters: {
      backlog: p.integer('the largest healthy backlog (default: 100)', 0),
      backlogFor: p.duration('the averaging period, and the longest that a job may stay ready (default: 1h)'),
      pickUpP95: p.duration('the longest healthy wait for a worker, at the 95th percentile (default: 5s)'),
      snapshotAge: p.duration('the age of the oldest healthy database snapshot (default: 5m)'),
    },
    read: ({ backlog, backlogFor, pickUpP95, snapshotAge }) => ({
      kind: 'health',
      accepted: p.omitUndefined({ backlog, backlogFor, pickUpP95, snapshotAge }),
    }),
  }),
  jobsSubcommand({
    name: 'jobs tidy',
    summary: 'Delete expired keys and log rows. Workers also do this every minute.',
    example: '--url postgresql://admin@localhost/shop',
    parameters: {},
    read: () => ({ kind: 'tidy' }),
  }),
  jobsSubcommand({
    name: 'jobs migrate',
    target: undefined,
    summary: 'Create the tables, or migrate them to this version.',
    example: '--also outbox,inbox --grant worker=export,mail',
    parameters: {
      also: p.customParameter(
        'also migrate outbox, inbox, sagas or claims, each in the schema of that name',
        parseAdditionalStores,
        'NAME,NAME',
      ),
      grant: p.repeatableParameter(
        p.customParameter('let an account run these roles, or * for all', String, 'ACCOUNT=ROLES'),
      ),
      print: PRINT_SQL_FLAG,
    },
    read: ({ also = [], grant, print }) => ({
      kind: 'migrate',
      grants: parseGrants(grant),
      also,
      ...(print && { print }),
    }),
  }),
  jobsSubcommand({
    name: 'jobs work',
    target: undefined,
    summary: 'Run a worker until SIGTERM or Ctrl-C.',
    example: './handlers.js --concurrency 4',
    parameters: {
      module: required(p.string('a module that exports "roles"')),
      concurrency: p.integer("how many jobs run at once (default: the module's setting, or 1)", 1),
      directUrl: p.customParameter(
        'a Postgres URL that bypasses any pooler, for wake-ups (default: poll every second)',
        checkPostgresUrl,
        'URL',
      ),
    },
    operands: ['module'],
    read: ({ module, concurrency, directUrl }) => ({
      kind: 'work',
      module,
      ...p.omitUndefined({ concurrency, directUrl }),
    }),
  }),
];
