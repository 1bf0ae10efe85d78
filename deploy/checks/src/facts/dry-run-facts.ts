/** Extracts the resources and their settings from the output of `deploy/gcloud.sh --dry-run`. */
import { PROJECT_NUMBER } from '../google/projects.ts';
import { type AppYaml, COMMANDS } from './command-readers.ts';
import type { Fact, Facts } from './facts.ts';

type Command = Readonly<{ words: readonly string[]; flags: Readonly<Record<string, string>> }>;

/** Throws for an unknown gcloud command, so that every command is compared with the Terraform plan. */
export function factsOfDryRun(output: string): Facts {
  const facts: Fact[] = [];
  const app: AppYaml = { service: '', variables: {} };
  const subscriptions = new Map<string | undefined, Command>();
  for (const line of known(output)
    .split('\n')
    .filter((text) => text !== '')) {
    const yaml = /^# app\.yaml: (?:service: (.*)|(\w+)=(.*))$/.exec(line);
    if (yaml?.[1] !== undefined) app.service = yaml[1];
    if (yaml?.[2] !== undefined) app.variables[yaml[2]] = yaml[3] ?? '';
    if (line.startsWith('#')) continue;
    const command = commandOf(line);
    if (/^gcloud pubsub subscriptions (create|update) /.test(line)) {
      // A push subscription gets most of its settings from a later update.
      const { words, flags } = subscriptions.get(command.words.at(-1)) ?? command;
      subscriptions.set(words.at(-1), { words, flags: { ...flags, ...command.flags } });
    } else facts.push(...factsOf(command, app));
  }
  for (const command of subscriptions.values()) facts.push(...factsOf(command, app));
  return new Map(facts);
}

/** Replaces the dry run's placeholders with the project number and URLs that the fake APIs return. */
const known = (output: string): string => {
  const region = /--region=([\w-]+)/.exec(output)?.[1] ?? '';
  return output
    .replaceAll('PROJECT_NUMBER', PROJECT_NUMBER)
    .replaceAll(
      /https:\/\/URL_OF_([\w-]+)/g,
      (_, name: string) => `https://${name}-${PROJECT_NUMBER}.${region}.run.app`,
    );
};

/** Parses a command line that was quoted with `printf %q`. A flag without a value gets the value `true`. */
function commandOf(line: string): Command {
  const all = [...line.matchAll(/(?:\\.|'[^']*'|[^\s\\'])+/g)].map(([word]) =>
    word.replaceAll(
      /\\(.)|'([^']*)'/g,
      (_, escaped: string | undefined, quoted: string | undefined) => escaped ?? quoted ?? '',
    ),
  );
  const flags = all
    .filter((word) => word.startsWith('--'))
    .map((word) => {
      const [name = '', ...value] = word.slice(2).split('=');
      return [name, value.length === 0 ? 'true' : value.join('=')] as const;
    });
  // The values of a repeated flag are joined with a space.
  const joined: Record<string, string> = {};
  for (const [name, value] of flags) joined[name] = name in joined ? `${joined[name]} ${value}` : value;
  return { words: all.filter((word) => !word.startsWith('--')), flags: joined };
}

function factsOf({ words, flags }: Command, app: AppYaml): readonly Fact[] {
  const path = words.slice(1).join(' ');
  const flag = (name: string): string => flags[name] ?? '';
  const [reader] = COMMANDS.filter(({ prefix }) => path.startsWith(prefix));
  if (reader === undefined) throw new Error(`gcloud ${path} is not compared with anything`);
  const rest = path.slice(reader.prefix.length).trim();
  return reader.read(rest, flag, app);
}
