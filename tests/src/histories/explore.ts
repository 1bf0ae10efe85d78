/** Plays every short history of a scenario, lets it end without further trouble, and judges the result. */
import assert from 'node:assert/strict';
import { createHash, hash, type Hash } from 'node:crypto';
import { deploy } from './deployment.ts';
import { applyEvent, dueEvent, possibleEvents } from './events.ts';
import { firstState, type Scenario } from './scenario.ts';
import type { State } from './state.ts';

const MAX_EVENTS = 6;
const MAX_EVENTS_TO_END = 60;

type Node = { state: State; next?: Map<string, Node>; broken?: string[] };

/** The manual's promises. They use no product code. */
function brokenPromises(
  { runs, canceled, deadLetters, ranOlderChange }: State,
  { feed }: Scenario,
): string[] {
  const newest = feed.split('').toSorted().at(-1) ?? '';
  const isAccountedFor = [...runs, ...canceled, ...Object.keys(deadLetters)].some(
    (name) => name[0] === newest,
  );
  return [
    ...(isAccountedFor || feed.includes(`-${newest}`) ? [] : ['loses the newest change']),
    ...(ranOlderChange ? ['runs an older change'] : []),
    ...(new Set(runs).size < runs.length ? ['repeats a change'] : []),
  ];
}

/** Random generations and tokens don't distinguish states, and neither do the tasks that are named after them. */
function keyOf(state: State): string {
  const json = JSON.stringify(Object.assign({}, state, { tasks: state.tasks.length > 0 }));
  return hash('sha1', json.replaceAll(/"(generation|token|owner)":"[\da-f-]+"/g, ''));
}

/** Returns a line for each broken promise: the number of its histories, their digest, and the shortest history. */
export async function explore(scenario: Scenario): Promise<string[]> {
  const deployment = deploy(scenario.consumer);
  const nodes = new Map<string, Node>();
  const findings = new Map<string, { count: number; digest: Hash; shortest: string[] }>();
  let historyCount = 0;

  async function follow(node: Node, event: string): Promise<Node | undefined> {
    const state = await applyEvent(deployment, node.state, event);
    if (state === undefined) return undefined;
    const key = keyOf(state);
    return nodes.get(key) ?? nodes.set(key, { state }).get(key);
  }

  async function judge(node: Node | undefined, eventsLeft = MAX_EVENTS_TO_END): Promise<string[]> {
    assert.ok(node && eventsLeft > 0, 'A history does not end.');
    const event = dueEvent(node.state);
    node.broken ??= event
      ? await judge(await follow(node, event), eventsLeft - 1)
      : brokenPromises(node.state, scenario);
    return node.broken;
  }

  async function visit(node: Node, history: string[]): Promise<void> {
    historyCount += 1;
    for (const promise of node.broken ?? (await judge(node))) {
      const finding = findings.get(promise) ?? { count: 0, digest: createHash('sha1'), shortest: history };
      findings.set(promise, finding);
      finding.count += 1;
      finding.digest.update(`${history.join()}\n`);
      if (history.length < finding.shortest.length) finding.shortest = history;
    }
    if (history.length === MAX_EVENTS) return;
    if (node.next === undefined) {
      node.next = new Map();
      for (const event of possibleEvents(node.state, scenario).toSorted()) {
        const next = await follow(node, event);
        if (next) node.next.set(event, next);
      }
    }
    for (const [event, next] of node.next) await visit(next, [...history, event]);
  }

  await visit({ state: await firstState(scenario, deployment) }, []);
  const lines = [...findings].map(
    ([promise, { count, digest, shortest }]) =>
      `${promise} in ${count} (${digest.digest('hex').slice(0, 8)}): ${shortest.join(', ')}`,
  );
  return [`${historyCount} histories`, ...lines.toSorted()];
}
