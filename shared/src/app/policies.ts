/** The message policies in a subscriber's settings, and the guarantees that each one requires or excludes. */
import { refusedAs } from '../core/errors.ts';
import type {
  DebounceOptions,
  ExpireOptions,
  LatestOptions,
  SelectOptions,
  Selectors,
} from '../policies/index.ts';

/** The policies of a subscriber, with the same keys as in pubsub-guarantees.yaml. */
export type PolicySettings = Readonly<{
  /** Reads values from the body or from other attributes. Each requires its guarantee (default: none). */
  select?: Selectors & Pick<SelectOptions, 'onMissing'>;
  /** Does not start a message that is older than `after` (default: no expiry). */
  expire?: Pick<ExpireOptions, 'after' | 'onExpired'>;
  /** Handles only the last message of a burst. It needs the same resources as `later` (default: none). */
  debounce?: Pick<DebounceOptions, 'key' | 'wait' | 'maxWait'>;
  /** Never starts an older version of a key after a newer one (default: none). */
  latest?: Pick<LatestOptions, 'key' | 'version' | 'retention'>;
}>;

export const POLICIES = ['select', 'expire', 'debounce', 'latest'] as const;

const APPLIED_BY = {
  dedupId: 'once',
  delay: 'later',
  deliverAt: 'later',
  scheduleKey: 'later',
  sequence: 'inOrder',
  sequenceKey: 'inOrder',
} as const;

type Entry = PolicySettings & Readonly<{ once?: boolean; inOrder?: boolean; later?: boolean }>;

/** Throws ConfigError for a selector whose value no stage would use. `guarded` rejects the other combinations. */
export function checkSelectors(name: string, entry: Entry): void {
  for (const [field, guarantee] of Object.entries(APPLIED_BY)) {
    if (entry.select?.[field as keyof typeof APPLIED_BY] === undefined) continue;
    const path = `subscribers.${name}.select.${field}`;
    if (!entry[guarantee])
      throw refusedAs(path, `set without ${guarantee}`, `"${guarantee}: true" on the same subscriber`);
    if (guarantee === 'later' && entry.debounce)
      throw refusedAs(path, 'set with debounce', 'either this selector or debounce, but not both');
  }
}
