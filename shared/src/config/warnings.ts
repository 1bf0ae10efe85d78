/**
 * Combinations that start but cannot keep every promise of their options. `dev` and `deploy` print these warnings, and
 * subscribers and functions log them at startup. Run `npm run generate` after a change.
 *
 * A path that starts with `upstream.` is a key of a function that publishes to the consumer's topic.
 */
import { conditionsOf, describeFinding, evaluate, type Rule } from './evaluate.ts';

export const WARNINGS: readonly Rule[] = [
  {
    keys: ['debounce.key'],
    when: ['debounce.key!=latest.key'],
    reason:
      'differs from latest.key, so a burst can drop the newest version of a key. Use the same key for both',
  },
];

export const isChainRule = (rule: Rule): boolean =>
  conditionsOf(rule).some((condition) => condition.includes('upstream.'));

type Consumer = Readonly<{ kind: string }>;
type Warning = Readonly<{ key: string; text: string }>;

/** Returns the warnings about the options of one function or subscriber. */
export const ownWarnings = (name: string, consumer: Consumer): Warning[] =>
  evaluate(
    WARNINGS.filter((rule) => !isChainRule(rule)),
    consumer,
  ).map((finding) => ({ key: finding.key, text: `${describeFinding(name, finding)}.` }));

/**
 * Returns the warnings about a consumer behind each of the named functions. Every deployment route must write the same
 * list, so it is sorted by the function's name, then by row and key.
 */
export const chainWarnings = (
  name: string,
  consumer: Consumer,
  upstreams: Readonly<Record<string, Consumer>>,
): Warning[] =>
  Object.keys(upstreams)
    .toSorted()
    .flatMap((source) => {
      const chain = { ...consumer, upstream: upstreams[source] };
      return evaluate(WARNINGS.filter(isChainRule), chain).map((finding) => ({
        key: finding.key,
        text: `Behind ${source}, ${describeFinding(name, finding)}.`,
      }));
    });
