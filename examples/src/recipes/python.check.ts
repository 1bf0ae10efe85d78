/** `npm test -- --job polyglot` installs Google's Python clients, and runs the Python examples with them. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { startToolkit } from 'pubsub-guarantees-emulator';
import { testClinicPages } from './clinic-tests.ts';
import { Examples, testExamples } from './language-tests.ts';
import { testBusyProcesses } from './publisher-call-tests.ts';
import { PublisherShop } from './publisher-fixture.ts';
import { testMoveOfLiveStream } from './publisher-move-tests.ts';
import { testPythonPage } from './publisher-page-tests.ts';
import { effectsOfFaults, testPlainRowPublisher } from './publisher-tests.ts';
import { testRestart } from './restart-tests.ts';
import { testOrderedSubscriber, testReadmeCommands, testReadmeSubscriber } from './subscriber-tests.ts';

const ROOT = join(import.meta.dirname, '../../..');
const PYTHON = join(ROOT, 'node_modules/.cache/pubsub-guarantees/python/bin/python');
const options = { skip: !existsSync(PYTHON) && 'needs python3 with venv, and npm test -- --job polyglot' };

const toolkit = await startToolkit({ swept: ['pipeline'] });
after(() => toolkit.close());
const examples = new Examples(toolkit, 'python');

testExamples(examples, (name) => [PYTHON, `${name.toLowerCase()}.py`], options);
testReadmeCommands('python', (name) => [PYTHON, join(ROOT, `examples/python/${name}.py`)], options);
testReadmeSubscriber(PYTHON, options);
testRestart('python', [PYTHON, join(ROOT, 'examples/python/subscribe.py')], options);
testOrderedSubscriber('python', [PYTHON, join(ROOT, 'examples/python/subscribe_in_order.py')], options);
testPlainRowPublisher(
  'python',
  [PYTHON, join(ROOT, 'examples/python/publish_numbered.py')],
  [PYTHON, join(import.meta.dirname, 'drivers/driver.py')],
  options,
);
testBusyProcesses('python', [PYTHON, join(import.meta.dirname, 'drivers/driver.py')], options);
testPythonPage(PYTHON, options);
testClinicPages(PYTHON, options);
testMoveOfLiveStream(PYTHON, options);

/**
 * Makes a call without backoff, whose `change` runs a statement. Prints the error's type, its cause's type and the
 * number of runs of `change`.
 */
const CALL_UNTIL_ERROR = `
import sys
sys.path.insert(0, ${JSON.stringify(join(ROOT, 'examples/python'))})
from publish_numbered import *

call, statement = sys.argv[1:]
time.sleep = lambda seconds: None
parcel, runs = database.document("parcels/k"), 0

def change(transaction):
    global runs
    runs += 1
    exec(statement)
    return b"x"

try:
    exec(call)
except Exception as error:
    print(type(error).__name__, type(error.__cause__).__name__, runs)
`;

async function errorOf({ shop }: PublisherShop, call: string, statement: string): Promise<string> {
  const { ended, lines } = shop.start([PYTHON, '-c', CALL_UNTIL_ERROR, call, statement]);
  assert.equal(await ended, 0, shop.errors.slice(-30).join('\n'));
  return lines.join();
}

for (const [title, statement, expected] of [
  ['raises Aborted after 20 aborted reads', 'raise exceptions.Aborted("read")', /^Aborted NoneType 20$/],
  ['does not retry a ValueError of change', 'raise ValueError()', /^ValueError NoneType 1$/],
  [
    'does not retry a ValueError of change whose cause is Aborted',
    'raise ValueError() from exceptions.Aborted("own")',
    /^ValueError Aborted 1$/,
  ],
  [
    'raises NotFound if change updates no document',
    'transaction.update(parcel, {"n": 1})',
    /^NotFound \w+ 1$/,
  ],
] as const) {
  void test(`python: send ${title}`, options, async (t) => {
    const publishers = await PublisherShop.start(t);
    assert.match(await errorOf(publishers, 'send("parcels", "k", "a", change)', statement), expected);
    assert.equal(await publishers.numbersTaken(), 0);
  });
}

void test(
  "python: the publisher raises the client's ValueError after 40 aborted commits",
  options,
  async (t) => {
    const publishers = await PublisherShop.start(t);
    for (let count = 0; count < 40; count += 1)
      publishers.traps.add({
        method: 'Commit',
        action: { type: 'fail', code: 'ABORTED' },
        text: 'parcels/k',
      });
    // An injected error releases no locks, so this transaction must not read, as `send` does.
    const error = await errorOf(publishers, 'run_transaction(change)', 'transaction.set(parcel, {})');
    assert.equal(error, 'ValueError Aborted 40');
  },
);

/** Calls publish_in_order.py once for each text, so that each has its own transaction. */
const PUBLISH_IN_ORDER = `
import sys
sys.path.insert(0, ${JSON.stringify(join(ROOT, 'examples/python'))})
from publish_in_order import main

topic, key, *texts = sys.argv[1:]
for text in texts:
    main(topic, f"{topic}:{key}", [text])
`;

void test(
  'a publisher without an outbox row fails the test of the numbered publishers',
  options,
  async (t) => {
    assert.deepEqual(await effectsOfFaults(await PublisherShop.start(t), [PYTHON, '-c', PUBLISH_IN_ORDER]), {
      killedBeforeCommit: 'abc',
      killedBeforePublish: 'a',
      killedAfterPublish: 'abbc',
      replyLost: 'a',
      replyLostAsAborted: 'a',
      publishDenied: 'a',
      neverRetried: 'a',
    });
  },
);

void test('the examples require the client versions that these tests use', () => {
  const read = (folder: string): string[] =>
    readFileSync(join(ROOT, folder, 'requirements.txt'), 'utf8').split('\n');
  for (const line of read('examples/python'))
    assert.ok(read('emulator/polyglot/python').includes(line), line);
});

/** Retries for ten minutes and then splits the message. It makes every call twice, as a redelivery would. */
const SUBSCRIBER = `
import sys
from republish import *

def handle(message):
    seconds = message.publish_time.timestamp() - int(sys.argv[1])
    for _ in range(2):
        if seconds < 600:
            retry_later(message)
        else:
            for number in range(2):
                forward(message, "dedup-in", message.data, number)
    message.ack()
    print(f"{seconds:.0f} {message.data.decode()} {message.message_id}\\n", end="", flush=True)

client = pubsub_v1.SubscriberClient()
client.subscribe(client.subscription_path(os.environ["GOOGLE_CLOUD_PROJECT"], "pipeline-out-sub"), handle).result()
`;

void test(
  'python: each retry returns once after five minutes, and each forwarded part arrives once',
  options,
  async (t) => {
    const startMs = await examples.reset();
    const messages = { named: { dedupId: 'a' }, ordered: { sequenceKey: 'k', sequence: '1' }, plain: {} };
    for (const [text, attributes] of Object.entries(messages))
      await examples.publish(text, { ...attributes, tenant: 'acme' });
    const waitForLines = examples.start(t, [PYTHON, '-c', SUBSCRIBER, String(startMs / 1_000)]);
    for (const count of [3, 6, 9]) {
      await waitForLines(count);
      await toolkit.clock.advance(300_000);
    }
    const texts = Object.keys(messages);
    assert.deepEqual(
      (await waitForLines(9)).map((line) => line.replace(/ \S+$/, '')).toSorted(),
      [0, 300, 600].flatMap((seconds) => texts.map((text) => `${seconds} ${text}`)),
    );
    assert.deepEqual(
      (await examples.pull('dedup-out'))
        .map(({ data, attributes }) => `${data} ${attributes['tenant']}`)
        .toSorted(),
      texts.flatMap((text) => [`${text} acme`, `${text} acme`]),
    );
    assert.deepEqual(await examples.pull('dead-letters'), []);
  },
);
