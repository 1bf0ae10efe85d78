import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { loadCommands } from '../../../shared/src/cli/commands.ts';
import { entriesInGroup, parameterRows } from '../../../shared/src/cli/help.ts';
import { COMMANDS_PAGE, commandsText } from './commands.ts';

test('the command reference matches the command table', async () => {
  assert.ok(
    readFileSync(COMMANDS_PAGE, 'utf8') === (await commandsText()),
    'It is stale. Run "npm run generate".',
  );
});

test('each flag is described under its command, or once in the introduction of its group', async () => {
  const sections = (await commandsText()).split(/^#{2,3} /m);
  const sectionOf = (name: string): string => sections.find((text) => text.startsWith(`${name}\n`)) ?? '';
  const countRows = (text: string, flag: string): number =>
    text.split(new RegExp(`^\\| \`${flag}[ \`]`, 'm')).length - 1;
  const table = await loadCommands(['desk']);
  const commands = entriesInGroup(table, [])
    .flatMap((entry) => ('run' in entry ? [entry] : entriesInGroup(table, [entry.name])))
    .filter((entry) => 'run' in entry);
  assert.ok(commands.length > 50);
  for (const command of commands) {
    const [group = ''] = command.name.split(' ');
    const section = sectionOf(command.name);
    for (const [, anchor] of section.matchAll(/\]\(#(.*?)\)/g)) assert.equal(anchor, group, command.name);
    for (const flag of parameterRows(command).flatMap(([label]) => label.match(/^--[\w-]+/) ?? []))
      assert.equal(
        countRows(section, flag) || countRows(sectionOf(group), flag),
        1,
        `${command.name} ${flag}`,
      );
  }
});
