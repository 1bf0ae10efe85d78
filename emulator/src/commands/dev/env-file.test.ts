import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { parseEnv } from 'node:util';
import { envFileText, toQuotableJson } from './env-file.ts';

test('Bash and Node read the same values from an env file', () => {
  const environment = {
    PLAIN: 'localhost:8085',
    EXPANSIONS: '$HOME `echo run` "a" #b \\n',
    FOLDER: "/home/o'brien/my shop",
    WINDOWS: "C:\\O'Brien\\no-credentials.json",
    PASSWORD: "postgres://me:it's$(echo run)@localhost/shop?a=b",
    BACKTICKS: "'it is' `echo run`",
    SETTINGS: toQuotableJson({ warning: "The key's `latest` is #1.\n" }),
  };
  const text = envFileText(environment);
  assert.deepEqual({ ...parseEnv(text) }, environment);
  const script = `set -ae\n${text}${Object.keys(environment)
    .map((name) => `printenv ${name}`)
    .join('\n')}`;
  const output = execFileSync('bash', ['--norc', '-c', script], { encoding: 'utf8' });
  assert.deepEqual(output.trimEnd().split('\n'), Object.values(environment));
});

test('a value that cannot be quoted is left out with a warning that names its variable', (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  for (const value of ['a\'"`#', "'\n#end\n$(echo run)"])
    assert.match(envFileText({ DATABASE_URL: value, A: 'b' }), /^# dev.env lacks DATABASE_URL.*\nA=b\n$/);
  assert.equal(warn.mock.callCount(), 2);
});
