import assert from 'node:assert/strict';
import { test } from 'node:test';
import { topologyHtml } from './topology.ts';

/**
 * Renders the topology diagram for routes in the form `sourceTopic consumer targetTopic`. Returns it as text, with each
 * HTML list item in parentheses.
 */
async function outline(...routes: readonly string[]): Promise<string> {
  const rows = routes.map((route) => route.split(' ')).map(([from, name, to]) => [from, name, '', to]);
  const drawn = await topologyHtml({ kind: 'table', title: '', columns: [], rows, empty: '' }, String);
  return drawn
    .replaceAll(/<span class="unseen">.*?<\/span>/g, '')
    .replaceAll('<li>', '(')
    .replaceAll('</li>', ')')
    .replaceAll(/(?:<[^>]*>|\s)+/g, ' ')
    .replaceAll(/ ?([()]) ?/g, '$1');
}

test('the topology diagram starts at the source topic and branches to each consumer of a topic', async () => {
  assert.equal(await outline('b mail', 'b audit', 'a dedup b'), '(a(dedup b(mail)(audit)))');
});

test("the topology diagram lists a topic's consumers once, even if the topic has two publishers", async () => {
  assert.equal(await outline('a one c', 'b two c', 'c mail'), '(a(one c(mail)))(b(two c continues above))');
});

test('the topology diagram ends a cycle of topics at the topic where the cycle began', async () => {
  assert.equal(await outline('a one b', 'b two a'), '(a(one b(two a continues above)))');
});

test('the topology diagram continues a chain of more than four consumers in a separate tree', async () => {
  assert.equal(
    await outline('a 1 b', 'b 2 c', 'c 3 d', 'd 4 e', 'e 5'),
    '(a(1 b(2 c(3 d(4 e continues below)))))(e(5))',
  );
});

test('topic and consumer names are HTML-escaped', async () => {
  assert.equal(await outline('<i> <u> <s>'), '(&lt;i&gt;(&lt;u&gt; &lt;s&gt;))');
});
