/** Reports the test messages that a function should not have forwarded. */
import type { Lane } from './lanes.ts';
import { MARK, type Mark, type Observed } from './observed.ts';
import type { Violation } from './violation.ts';

const FORBIDDEN: Readonly<Record<Exclude<Mark, 'original'>, Violation>> = {
  duplicate: { kind: 'duplicate', text: 'a dedupId that it had finished' },
  redelivery: { kind: 'duplicate', text: 'a message ID that it had finished' },
  notDue: { kind: 'early', text: 'a message that is due next week' },
  canceled: { kind: 'unexpected', text: 'a canceled message' },
};

/** No crash or timeout excuses these arrivals. */
export function forbiddenOn({ name, target }: Lane, { testMessages }: Observed): Violation[] {
  return (testMessages?.arrivals ?? []).flatMap(({ topic, attributes }) => {
    const mark = attributes[MARK] as Mark;
    if (topic !== target || mark === 'original') return [];
    return { kind: FORBIDDEN[mark].kind, text: `${name} forwarded ${FORBIDDEN[mark].text}` };
  });
}
