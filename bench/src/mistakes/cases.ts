/** Mistakes of a first hour. Most are the first handler of docs/library.md with one thing changed. */
export type Mistake = Readonly<{
  name: string;
  /** The part of the line that says what to do. */
  says: RegExp;
  /** Of the first handler: a text, and what replaces it. */
  edit?: readonly [string | RegExp, string];
  /** Arguments of Node, in place of the first handler. */
  args?: readonly string[];
  env?: NodeJS.ProcessEnv;
  /** Of the message that waits in the subscription. */
  attributes?: Readonly<Record<string, string>>;
  onOldNode?: boolean;
}>;

const STORE = 'firestoreClaims(new Firestore())';
const STACK = 'emulator/bin/pubsub-guarantees-emulator.js';
const NOWHERE = '127.0.0.1:1';

const publishingTo = (topic: string): readonly [RegExp, string] => [
  /^receive\(.*/m,
  `await pubsubPublisher(pubsub).publish({ topic: '${topic}', data: Buffer.from('a'), attributes: {} });`,
];

const STREAMS = `(await import('pubsub-guarantees/order/firestore')).firestoreStreams(new Firestore())`;
const REDIS = `(await import('pubsub-guarantees/dedup/redis'))
  .redisClaims(new (await import('ioredis')).Redis('redis://${NOWHERE}'))`;

export const cases = (takenPort: string): readonly Mistake[] => [
  { name: 'wrong attribute', attributes: { dedupID: 'order-1' }, says: /Did you mean .*dedupId/ },
  {
    name: 'missing variable',
    env: { PUBSUB_EMULATOR_HOST: undefined, GOOGLE_CLOUD_PROJECT: undefined },
    says: /export PUBSUB_EMULATOR_HOST/,
  },
  { name: 'wrong topic', edit: publishingTo('dedup-inn'), says: /dedup-inn.*Create it, or correct its name/ },
  { name: 'forgotten await', edit: [STORE, `(async () => ${STORE})()`], says: /is an await missing/ },
  { name: 'stack not started', env: { PUBSUB_EMULATOR_HOST: NOWHERE }, says: /Start the local stack/ },
  {
    name: 'stack not started, publisher',
    edit: publishingTo('dedup-out'),
    env: { PUBSUB_EMULATOR_HOST: NOWHERE },
    says: /Start the local stack/,
  },
  { name: 'wrong store', edit: [STORE, STREAMS], says: /Expected: .*firestoreClaims/ },
  {
    name: 'port taken',
    args: [STACK, '--port-base', takenPort],
    says: /choose other ports with --port-base/,
  },
  { name: 'Redis down', edit: [STORE, REDIS], says: /Redis\. Start it.*127\.0\.0\.1:1/ },
  { name: 'wrong project', env: { GOOGLE_CLOUD_PROJECT: 'other' }, says: /other.*GOOGLE_CLOUD_PROJECT/ },
  { name: 'handler returns nothing', edit: ['return ack();', ''], says: /Expected: an outcome/ },
  {
    name: 'bad JSON',
    edit: ['guarded(charge', `guarded({ schema: (await import('zod')).object({}), handle: charge }`],
    says: /Expected: JSON/,
  },
  { name: 'unknown flag', args: [STACK, '--prot', '9000'], says: /Use --help .*to list the options/ },
  { name: 'unknown bench', args: ['bench/src/cli.ts', 'redy'], says: /Expected: --list/ },
  { name: 'old Node', args: [STACK], onOldNode: true, says: /Expected: 22 or later/ },
];
