import assert from 'node:assert/strict';
import { basename } from 'node:path/posix';
import { test } from 'node:test';
import { load } from '../../../../deploy/src/config/config-fixture.ts';
import { clientOf } from './fixture.ts';
import { startDevStack } from './stack.ts';

const fileWith = (keys: string) => load(`subscribers: { mail: { ${keys} } }`);

test("under dev, NAME-schedule-changes has its consumer's topic and filter, or does not exist", async (t) => {
  let stack = await startDevStack(fileWith('topic: carts, later: true'), { services: {}, log: () => {} });
  t.after(() => stack.close());
  const read = () =>
    stack.looks.pubsub
      .subscriptions()
      .filter(({ config }) => config.name.endsWith('/mail-schedule-changes'))
      .map(({ config }) => `${basename(config.topic)}: ${config.filter}`);
  const reload = async (...file: Parameters<typeof fileWith>) => {
    stack = await (await stack.prepareReload(fileWith(...file)))();
    return read();
  };
  assert.deepEqual(read(), ['carts: attributes:scheduleKey']);
  const doctorPage = await clientOf(stack.environment).request('desk/doctor?all=true');
  assert.match(doctorPage, /mail-schedule-changes pushes to Desk/);
  assert.deepEqual(await reload('topic: carts, later: true, filter: attributes:a'), [
    'carts: attributes:scheduleKey AND (attributes:a)',
  ]);
  assert.deepEqual(await reload('topic: carts, later: true, select: { scheduleKey: attribute:cart }'), []);
  assert.deepEqual(await reload('topic: visits, later: true'), ['visits: attributes:scheduleKey']);

  await clientOf(stack.environment).publish('visits', 'waiting');
  assert.deepEqual(await reload('topic: carts, later: true'), [], 'the backlog keeps mail on visits');
});
