/**
 * Checks that the installed gcloud's argument parser accepts every command that `deploy/gcloud.sh` calls and every
 * gcloud command in the documentation. No command is executed.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ROOT } from '../../../examples/src/quotes.ts';
import { assertComponentsInstalled } from './gcloud-project/components.ts';
import { EVERYTHING, WITH_APIS, WITH_APP } from './gcloud-project/failure-points.ts';
import { projects } from './gcloud-project/project.ts';
import { googleApis, needsGcloud } from './google/server.ts';

/** A Python program that prints each input line that gcloud's parser rejects. */
const PARSES = `
import gc, sys, shlex
gc.disable()
sys.path[:0] = [sys.argv[1] + '/lib', sys.argv[1] + '/lib/third_party']
from googlecloudsdk import gcloud_main
parser = gcloud_main.CreateCLI([])._CLI__parser
for line in sys.stdin.read().split('\\n'):
    try:
        parser.parse_args(shlex.split(line)[1:])
    except (Exception, SystemExit):
        print(line)
`;

/** Locates gcloud and the Python that it runs on. */
function installation(env: NodeJS.ProcessEnv): Readonly<{ root: string; python: string; release: number }> {
  const format = 'value[separator=";"](installation.sdk_root,basic.python_location,basic.version)';
  const { stdout, stderr } = spawnSync('gcloud', ['info', `--format=${format}`], { encoding: 'utf8', env });
  const [root, python, version] = stdout.trim().split(';');
  assert.ok(root && python && version, stderr);
  return { root, python, release: Number.parseInt(version, 10) };
}

test("gcloud's parser accepts every command of the deploy script and the docs", needsGcloud, async (t) => {
  const apis = await googleApis();
  t.after(async () => apis.close());
  const env = { PATH: process.env['PATH'], ...apis.environment };
  await assertComponentsInstalled(env);
  const sdk = installation(env);
  const all = await projects();
  t.after(async () => all.close());
  const pages = globSync(['docs/**/*.md', '{functions,appengine,terraform,terraform/modules/*}/README.md'], {
    cwd: ROOT,
  });
  const text = pages.map((page) => readFileSync(new URL(page, ROOT), 'utf8').replaceAll('\\\n', '')).join('');
  const commands = text.match(/(?<=`)gcloud [^`]* --[^`]*|^gcloud [^\\#\n]*$/gm) ?? [];
  // The rest of a shell pipeline is not gcloud's argument.
  const lines = new Set(commands.map((command) => command.replace(/ \| .*/, '')));
  assert.ok(lines.size > 5);

  const args = [
    ...EVERYTHING,
    '--job-alerts',
    '--alert-email=on-call@demo-project.appspotmail.com',
    '--notification-channels=projects/p/notificationChannels/7',
  ];
  let state = await all.project(WITH_APP);
  const cloudRun = '--republisher=cloud-run';
  for (const more of [[], [], ['--destroy'], [cloudRun], [cloudRun, '--destroy']]) {
    const ran = await all.run([...args, ...more], { state });
    assert.equal(ran.code, 0, ran.err);
    state = ran.state;
    // gcloud supports the direct VPC egress flags from release 558.
    for (const line of ran.calls)
      lines.add(
        sdk.release >= 558
          ? line
          : line.replace(/ '--network=net' '--subnet=sub' '--direct-vpc-egress=\S+/, ''),
      );
  }

  const replaced = await all.run(['--function=once:dedup:orders:unique'], {
    state: await all.project([...WITH_APIS, 'pubsub subscriptions once-push']),
    environment: {
      GUARANTEES_CONFIG_CHECKED: 'yes',
      GUARANTEES_REPLACED_SUBSCRIPTIONS: 'once-push',
      GUARANTEES_MOVED_BACKLOGS: 'once-push',
    },
  });
  assert.match(replaced.err, /Moved the backlog to/);
  for (const line of replaced.calls) lines.add(line);

  const wrong = 'gcloud pubsub topics create x --no-such-flag';
  const { stdout, stderr } = spawnSync(sdk.python, ['-c', PARSES, sdk.root], {
    encoding: 'utf8',
    // The parser validates a project ID, so the docs' placeholder needs a value.
    input: [...lines, wrong].join('\n').replaceAll('--project=PROJECT', '--project=demo-project'),
    env,
  });
  assert.equal(stdout, `${wrong}\n`, `${stdout}${stderr}`);
  t.diagnostic(`gcloud ${sdk.release} took ${lines.size} commands`);
});
