/** The default log under `dev`: lines for a person, in the format that `dev` uses for the functions. */
import type { Log, LogFields } from '../core/log.ts';
import { escapeControls } from '../core/shown-value.ts';

/** The acknowledgements that explain why a handler did not run. */
const OUTCOMES: Readonly<Record<string, string>> = {
  duplicate: 'duplicate: acknowledged without running the handler',
  held: 'held until its stream continues',
  stale: 'stale: acknowledged without running the handler',
};

/** These events repeat the previous line, for alerts that filter on the old name. */
const DEPRECATED_EVENTS = new Set<unknown>(['order_halted', 'dedup_foreign']);
const UNBLOCK_HINT =
  'Resume or skip it in Desk, or find its key with `pubsub-guarantees desk streams list`. The stream then continues within a minute.';
const HIDDEN_FIELDS = new Set(['outcome', 'stack_trace', 'traceId', 'spanId', 'traceSampled']);

export function devLog(source: string, now: () => number): Log {
  function write(text: string, fields: LogFields = {}): void {
    if (DEPRECATED_EVENTS.has(fields['event'])) return;
    const pairs = Object.entries(fields)
      .filter(([name, value]) => value !== undefined && !HIDDEN_FIELDS.has(name))
      .map(([name, value]) => `${name}=${value}`);
    const time = `${new Date(now()).toISOString().slice(0, 19)}Z`;
    const line = [time, `${source.padEnd(11)} ${text}`, ...pairs].join('  ');
    const stack = fields['stack_trace']?.toString().split('\n') ?? [];
    if (fields['event'] === 'order_blocked') stack.push(UNBLOCK_HINT);
    // oxlint-disable-next-line no-console -- unlike a write to the stream, it ignores a closed pipe
    console.error([line, ...stack.map((frame) => `  ${frame}`)].map(escapeControls).join('\n'));
  }
  return {
    debug(_text, { reason, ...fields } = {}) {
      const outcome = OUTCOMES[String(reason)];
      if (outcome !== undefined) write(outcome, fields);
    },
    info: write,
    warn: (text, fields) => write(`WARNING  ${text}`, fields),
    error: (text, fields) => write(`ERROR  ${text}`, fields),
  };
}
