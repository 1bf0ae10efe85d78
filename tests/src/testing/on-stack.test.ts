/** Tests that the test kit injects its faults into real processes and real clients on the local stack. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { effect } from 'pubsub-guarantees/testing';
import { exploreOnStack } from 'pubsub-guarantees/testing/stack';
import { startStack } from 'pubsub-guarantees-emulator';

const stack = await startStack({ services: ['firestore'] });
after(() => stack.close());

const common = { messages: [{ data: 'order' }], print: () => {} };
const moduleOf = (name: string): URL => new URL(`child/${name}.ts`, import.meta.url);

function isRunning(pid: unknown): boolean {
  try {
    return process.kill(Number(pid), 0);
  } catch {
    return false;
  }
}

test('exploreOnStack injects crashes, stalls and lost replies into real processes, and stops them all', async () => {
  const runs: string[] = [];
  const pids: unknown[] = [];
  await exploreOnStack(stack, {
    ...common,
    module: moduleOf('mailing-service'),
    effects: { mail: effect() },
    invariants: {
      noted({ effects: { mail } }) {
        pids.push(...mail.applied.map(({ args }) => args[0]));
        runs.push(
          mail.applied
            .map(({ args, atMs }) => `${isRunning(args[0]) ? 'alive' : 'killed'} ${atMs / 1_000}`)
            .join(', '),
        );
      },
    },
  });
  assert.deepEqual(runs, [
    'alive 0', // no fault
    'alive 75', // a crash before the mail
    'alive 0, alive 75', // the mail call's reply is lost
    'alive 75', // the mail call fails
    'alive 75, alive 75', // the process stalls
    'killed 0, alive 75', // a crash before the ack
    'alive 0, alive 75', // the ack fails
    'alive 0, alive 20', // the message is redelivered
  ]);
  assert.deepEqual(pids.filter(isRunning), []);
});

function ask(t: TestContext, name: string): void {
  process.env['EXPLORE'] = name;
  t.after(() => delete process.env['EXPLORE']);
}

test("exploreOnStack can lose a Firestore commit's reply and kill the process at a commit", async (t) => {
  ask(t, 'firestore/Commit#1=lost-reply,firestore/Commit#2=crash-after');
  const exploring = exploreOnStack(stack, {
    ...common,
    module: moduleOf('counting-service'),
    effects: { log: effect() },
    invariants: {
      once({ documents, effects }) {
        const alive = effects.log.applied.map(({ args }) => isRunning(args[0]));
        assert.deepEqual(documents['counters/sold'], { count: 1 }, JSON.stringify([documents, alive]));
      },
    },
  });
  await assert.rejects(exploring, ({ message }: Error) => {
    assert.match(
      message,
      /delivery 1 {2}firestore\/Commit counters\/sold → OK {3}✗ the reply is lost\n.*delivery 1 .*✗ then the process dies\n/,
    );
    assert.ok(message.includes('[{"counters/sold":{"count":3}},[false,true]]'), message);
    return true;
  });
  assert.deepEqual(stack.documents(), {});
});

test('exploreOnStack reports why a service module failed to start', async () => {
  await assert.rejects(exploreOnStack(stack, { ...common, module: moduleOf('missing') }), {
    name: 'ConfigError',
    message: /^module is a module that fails to start:[^]*Cannot find module/,
  });
});

test('exploreOnStack rejects a missing stack, a module that is not a URL and an unknown option', async () => {
  const options = { ...common, module: moduleOf('mailing-service') };
  await assert.rejects(exploreOnStack(undefined as never, options), /ConfigError: stack is/);
  await assert.rejects(
    exploreOnStack(stack, { ...options, module: 'a.ts' as never }),
    /ConfigError: module is/,
  );
  await assert.rejects(exploreOnStack(stack, { ...options, dept: 2 } as never), /Unknown option "dept"/);
});
