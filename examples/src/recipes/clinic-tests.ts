/** Runs the Python blocks of the pages on reminders and on webhooks, with the config files that they print. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { blocksRunBy } from '../code-blocks.ts';
import { type Shop, startShop } from './shop-fixture.ts';

type Options = Readonly<{ skip: string | false }>;

/** Defines `pull`, which returns the waiting messages, and `advance_to`, which moves the stack's clock. */
const HELPERS = `
import json, os, sys, urllib.request
from datetime import datetime
from google.api_core.exceptions import DeadlineExceeded
from google.cloud import pubsub_v1

def pull(subscription):
    client, messages = pubsub_v1.SubscriberClient(), []
    name = client.subscription_path(os.environ["GOOGLE_CLOUD_PROJECT"], subscription)
    try:
        while received := client.pull(subscription=name, max_messages=10, timeout=5).received_messages:
            client.acknowledge(subscription=name, ack_ids=[each.ack_id for each in received])
            messages += [each.message for each in received]
    except DeadlineExceeded:
        pass
    return messages

def advance_to(time):
    call = urllib.request.build_opener(urllib.request.ProxyHandler({})).open
    now_ms = json.load(call(f"{sys.argv[1]}/clock"))["nowMs"]
    by_ms = round(datetime.fromisoformat(time).timestamp() * 1000 - now_ms)
    call(f"{sys.argv[1]}/clock/advance", json.dumps({"by": f"{by_ms}ms"}).encode())
`;

const READ_REMINDERS = `
assert pull("mailer") == []
advance_to("2030-07-02T00:00:00+00:00")
for message in sorted(pull("mailer"), key=lambda message: message.attributes["deliveredAfter"]):
    print(message.attributes["deliveredAfter"][:13], message.data.decode())
    message.attributes["deliveredAfter"] = "2020-06-04T07:00:00.000Z"
    assert is_late(message)
`;

const SEND_WEBHOOKS = `
for attempt in (1, 2):
    event = {"id": "evt-1", "account": "anna", "cents": 900, "attempt": attempt}
    print(app.test_client().post("/webhook", json=event).status_code)
while not (messages := pull("ledger")):
    pass
for message in messages + pull("ledger"):
    print(message.attributes["dedupId"], message.data.decode())
`;

async function runPython(shop: Shop, python: string, blocks: readonly string[]): Promise<string[]> {
  writeFileSync(shop.path('page.py'), [HELPERS, ...blocks].join('\n'));
  const { ended, lines } = shop.start([python, 'page.py', shop.stack.addresses.control]);
  assert.equal(await ended, 0, shop.errors.slice(-30).join('\n'));
  return lines;
}

export function testClinicPages(python: string, options: Options): void {
  void test('python: reminders move, cancel and recur between a start and an end', options, async (t) => {
    const blocks = blocksRunBy('docs/guides/function-reminders.md', import.meta.url);
    const isConfig = (block: string): boolean => block.startsWith('functions:');
    const shop = await startShop(t, blocks.findLast(isConfig));
    const program = [...blocks.filter((block) => !isConfig(block)), READ_REMINDERS];
    assert.deepEqual(await runPython(shop, python, program), [
      '2030-06-04T07 {"booking": 17}',
      '2030-06-10T07 {"patient": 4}',
      '2030-06-17T07 {"patient": 4}',
      '2030-06-24T07 {"patient": 4}',
    ]);
  });

  void test('python: a resent webhook reaches the ledger once', options, async (t) => {
    const [config, endpoint = ''] = blocksRunBy('docs/recipes/payment-webhooks.md', import.meta.url);
    const shop = await startShop(t, config);
    writeFileSync(shop.path('provider.py'), 'def verify(request):\n    return request.json\n');
    assert.deepEqual(await runPython(shop, python, [endpoint, SEND_WEBHOOKS]), [
      '204',
      '204',
      'evt-1 {"id": "evt-1", "account": "anna", "cents": 900}',
    ]);
  });
}
