/** Properties of the log line and the dead letter of any error, with up to 5 MB of text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { cpuMillisecondsDuring } from '../../../emulator/src/cpu-time.ts';
import { textOf } from '#shared/core/errors.ts';
import { failureFields } from '#shared/core/failure-fields.ts';
import { jsonLog } from '#shared/core/log.ts';
import { composeDeadLetter } from '#shared/dead-letter/compose-dead-letter.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { jobError } from '#shared/jobs/outcome.ts';

const MAX_BYTES = 5_000_000;
const REASON = 'the disk is full';
/** Plain text, text that JSON escapes, secrets, and text that almost matches a secret or a stack frame. */
const FILLERS = [
  'a',
  ' ',
  '🚀',
  '\u0001',
  '"',
  '\n    at a',
  '}',
  '()`',
  'a://b:',
  '?a',
  'http://a/.',
  '-key:',
  'Headers.a: "',
  'Key (',
  'value "',
  'Failed query: ',
  ' ?api_key=SECRET ',
  ' redis://:SECRET@a ',
  ' https://a/SECRET ',
];
const WRAPPERS = {
  cause: (text: string, cause: unknown) => new Error(text, { cause }),
  quoting: (text: string, cause: unknown) => new Error(`${text} ${textOf(cause)}`, { cause }),
  aggregate: (text: string, cause: unknown) => new AggregateError([cause], text),
  response: (message: string, error: unknown) => ({ message, error }),
  query: (text: string, cause: unknown) => new Error(`Failed query: ${text}\nparams: SECRET`, { cause }),
  call: (text: string, cause: unknown) => new Error(`\`a()\` invocation {${text}`, { cause }),
};
const INNERMOST = {
  first: (text: string) => new Error(`${REASON} ${text}`),
  last: (text: string) => new Error(`${text} ${REASON}`),
  string: (text: string) => `${text} ${REASON}`,
  listed: (text: string) => Object.assign(new Error(text), { errors: [{ message: `${REASON} ${text}` }] }),
  parser: (text: string) => new Error(REASON, { cause: new SyntaxError(`SECRET ${text}`) }),
};

type Shape = Readonly<{
  filler: string;
  innermost: keyof typeof INNERMOST;
  wrappers: readonly (keyof typeof WRAPPERS)[];
}>;

const keyOf = <Key extends string>(table: Record<Key, unknown>) =>
  fc.constantFrom(...(Object.keys(table) as Key[]));
const shapes = fc.record({
  filler: fc.constantFrom(...FILLERS),
  innermost: keyOf(INNERMOST),
  wrappers: fc.array(keyOf(WRAPPERS), { maxLength: 14, size: 'max' }),
});

function createError({ filler, innermost, wrappers }: Shape, bytes: number): unknown {
  const text = filler.repeat(bytes / Buffer.byteLength(filler) / (wrappers.length + 1));
  return wrappers.reduce<unknown>(
    (cause, name, depth) => WRAPPERS[name](`${depth} ${text}`, cause),
    INNERMOST[innermost](text),
  );
}

function report(error: unknown): Readonly<{ line: string; letter: string }> {
  let line = '';
  jsonLog((written) => (line = written)).error('failed', failureFields(error));
  const { message } = composeDeadLetter({ topic: 'dead', data: Buffer.from('a'), attributes: {}, error });
  return { line, letter: message.attributes['deadLetterError'] ?? '' };
}

function assertReported(shape: Shape, bytes: number): void {
  const error = createError(shape, bytes);
  const { line, letter } = report(error);
  assert.ok(Buffer.byteLength(line) < 64_000 && Buffer.byteLength(letter) <= 1_024);
  for (const text of [JSON.parse(line).error, letter, jobError(error).text])
    assert.ok(text.includes(REASON), text);
  assert.doesNotMatch(line + letter, /SEC|RET/);
}

test('a log line and a dead letter have the innermost reason, a bounded size and no secret', () => {
  const sizes = fc.oneof(fc.nat(3_000), fc.nat(60_000));
  fc.assert(fc.property(shapes, sizes, assertReported), { seed: SEED, numRuns: byDepth(100, 2_000) });
  for (const shape of fc.sample(shapes, { seed: SEED, numRuns: byDepth(2, 20) }))
    assertReported(shape, MAX_BYTES);
});

/** The fastest of three runs leaves out compilation and most garbage collection. */
async function cpuMillisecondsOf(error: unknown): Promise<number> {
  const measure = () => cpuMillisecondsDuring(() => report(error));
  return Math.min(await measure(), await measure(), await measure());
}

test('ten times the text of an error takes about ten times the CPU', async (t) => {
  const bytes = byDepth(200_000, MAX_BYTES);
  for (const filler of FILLERS) {
    const shape: Shape = { filler, innermost: 'last', wrappers: ['call', 'quoting'] };
    const shortMs = await cpuMillisecondsOf(createError(shape, bytes / 10));
    const longMs = await cpuMillisecondsOf(createError(shape, bytes));
    const result = `${JSON.stringify(filler)}: ${longMs} ms, ${(longMs / shortMs).toFixed(1)} times as long`;
    t.diagnostic(result);
    // Quadratic work takes 100 times as long. The constant covers the resolution of the CPU clock.
    assert.ok(longMs < 30 * shortMs + 50, result);
  }
});
