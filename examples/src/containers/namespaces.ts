/** Stands in for the containers `pubsub` and `app`: two network namespaces that reach only each other. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';

const ADDRESSES = { pubsub: '198.51.100.1', app: '198.51.100.2' };
type Host = keyof typeof ADDRESSES;

type Program = Readonly<{
  ended: Promise<unknown>;
  output(): string;
  waitFor(pattern: RegExp): Promise<unknown>;
}>;
type Network = Readonly<{
  startNode(host: Host, args: readonly string[], env?: NodeJS.ProcessEnv): Program;
  /** Lists the addresses beyond loopback on which `pubsub` listens. */
  openAddresses(): string[];
}>;

const ip = (...args: string[]): string => execFileSync('ip', args, { encoding: 'utf8' });

export function canCreateNamespaces(): boolean {
  const name = randomUUID();
  return ['add', 'delete'].every((verb) => spawnSync('ip', ['netns', verb, name]).status === 0);
}

/** The programs of both hosts run in `cwd`, and stop when the test ends. */
export function createNetwork(t: TestContext, cwd: string): Network {
  const names = { pubsub: randomUUID(), app: randomUUID() };
  for (const name of Object.values(names)) {
    ip('netns', 'add', name);
    t.after(() => ip('netns', 'delete', name));
  }
  ip('-n', names.pubsub, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', names.app);
  for (const host of ['pubsub', 'app'] as const) {
    ip('-n', names[host], 'address', 'add', `${ADDRESSES[host]}/24`, 'dev', 'eth0');
    for (const device of ['lo', 'eth0']) ip('-n', names[host], 'link', 'set', device, 'up');
  }
  writeFileSync(
    join(cwd, 'hosts'),
    `127.0.0.1 localhost\n${ADDRESSES.pubsub} pubsub\n${ADDRESSES.app} app\n`,
  );
  // `ip netns exec` gives each program its own mounts.
  const withHosts = ['sh', '-c', 'mount --bind hosts /etc/hosts && exec "$@"', 'sh'];
  return {
    startNode(host, args, env) {
      const child = spawn('ip', ['netns', 'exec', names[host], ...withHosts, process.execPath, ...args], {
        cwd,
        env: {
          PATH: process.env['PATH'],
          NODE_OPTIONS: '--conditions=source',
          METADATA_SERVER_DETECTION: 'none',
          ...env,
        },
      });
      const ended = once(child, 'close').then(([code]) => code as unknown);
      t.after(async () => {
        child.kill();
        await ended;
      });
      let output = '';
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
      const matches = (pattern: RegExp): boolean => {
        assert.equal(child.exitCode, null, output);
        return pattern.test(output);
      };
      return {
        ended,
        output: () => output,
        waitFor: (pattern) =>
          until(
            () => matches(pattern),
            () => `${pattern} is in: ${output}`,
          ),
      };
    },
    openAddresses: () =>
      (ip('netns', 'exec', names.pubsub, 'ss', '-Hltn').match(/\S+:\d+/g) ?? [])
        .filter((address) => !address.startsWith('127.0.0.1:'))
        .toSorted(),
  };
}
