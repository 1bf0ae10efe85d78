import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import fc from 'fast-check';
import { formatDeskCommand } from '../cli/desk-command.ts';
import { escapeControls } from '../core/format-value.ts';
import { fitsShellWord, shellWord } from './shell-word.ts';

const skip = spawnSync('bash', ['-c', 'true']).status !== 0 && 'bash is not installed';
/**
 * Escapes the control characters in `words`, passes the result to bash, and returns the arguments that bash parses from
 * it.
 */
const pasted = (words: string): readonly string[] =>
  spawnSync('bash', ['-c', `printf '%s\\0' ${escapeControls(words)}`], { encoding: 'utf8', timeout: 60_000 })
    .stdout.split('\0')
    .slice(0, -1);

test('bash parses each shellWord result back to the original value', { skip }, () => {
  const unit = fc.constantFrom(...'\n\r\t\u001b\u0085\u2028\u202e\'"\\$`!*~= 7né'.split(''), '🙂');
  const values = fc.sample(fc.string({ unit }), 300);
  assert.deepEqual(pasted(values.map(shellWord).join(' ')), values);
});

test('a printed Desk command quotes a stream key for the shell, or explains why the key cannot be passed', {
  skip,
}, () => {
  const command = (key: string): string =>
    formatDeskCommand({ action: 'streams skip', input: { keys: key } });
  assert.deepEqual(pasted(command('-order-7\n')).slice(-2), ['--', '-order-7\n']);
  assert.equal(fitsShellWord('a\0b'), false);
  assert.match(command('a\0b'), /^\(no shell can pass/);
});
