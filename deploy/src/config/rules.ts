/**
 * Checks each function and subscriber in a config file against the config model's rules, and reports errors and
 * warnings.
 */
import {
  CHAIN_LOSS_RULES,
  CHAIN_WARNINGS,
  describeFinding,
  evaluateChain,
  evaluateRules,
  fileRules,
  LOSS_RULES,
  parseFilter,
  type Rule,
} from '../../../shared/src/config/index.ts';
import { type Config, type ConfigPath, type ConfigProblem, publishersTo } from './config.ts';
import { serviceWarnings } from './service-rules.ts';
import { findOversizedVariable } from './variable-size.ts';

type Consumer = Readonly<{
  section: string;
  name: string;
  topic: string;
  settings: Readonly<{ kind: string; filter?: string }>;
}>;

const consumersOf = ({ functions, subscribers, stores }: Config): Consumer[] => [
  ...Object.entries(functions).map(([name, settings]) => ({
    section: 'functions',
    name,
    topic: settings.from,
    settings: { ...settings, stores },
  })),
  ...Object.entries(subscribers).map(([name, each]) => ({
    section: 'subscribers',
    name,
    topic: each.topic,
    settings: { ...each, kind: 'subscriber', stores },
  })),
];

const configPathOf = ({ section, name }: Consumer, path: string): ConfigPath => [
  section,
  name,
  ...path.split('.'),
];

export function ruleProblems(config: Config): ConfigProblem[] {
  const rules = fileRules();
  const problemsOf = (path: ConfigPath, name: string, settings: Consumer['settings']): ConfigProblem[] =>
    evaluateRules(rules, settings).map((finding) => ({
      keys: [...path, ...finding.key.split('.')],
      text: describeFinding(name, finding),
    }));
  return [
    ...problemsOf(['stores'], 'stores', { ...config.stores, kind: 'stores' }),
    ...consumersOf(config).flatMap(({ section, name, settings }) =>
      problemsOf([section, name], name, settings),
    ),
    ...consumersOf(config).flatMap(filterProblems),
  ];
}

/** A changed filter replaces its subscription, so a mistake must be found before the old one is deleted. */
function filterProblems(consumer: Consumer): ConfigProblem[] {
  try {
    parseFilter(consumer.settings.filter ?? '');
    return [];
  } catch (error) {
    return [
      { keys: configPathOf(consumer, 'filter'), text: `${consumer.name}: ${(error as Error).message}` },
    ];
  }
}

/** Finds the combinations that would lose, block or reorder messages whatever the user intends. */
export const findLossyCombinations = (config: Config): ConfigProblem[] => [
  ...consumersOf(config).flatMap((consumer) =>
    evaluateRules(LOSS_RULES, consumer.settings).map((finding) => ({
      keys: configPathOf(consumer, finding.key),
      text: describeFinding(consumer.name, finding),
    })),
  ),
  ...findInChains(CHAIN_LOSS_RULES, config),
];

/** Returns one `FILE:LINE: warning: TEXT` line for each setting that is harmful unless the user intends it. */
export const configWarnings = (config: Config): string[] =>
  [...findInChains(CHAIN_WARNINGS, config), ...serviceWarnings(config), ...findOversizedVariable(config)].map(
    ({ keys, text }) => `${config.locate(keys)}: warning: ${text}`,
  );

const findInChains = (rules: readonly Rule[], config: Config): ConfigProblem[] =>
  consumersOf(config).flatMap((consumer) =>
    evaluateChain(rules, consumer.name, consumer.settings, publishersTo(config, consumer.topic)).map(
      ({ key, text }) => ({ keys: configPathOf(consumer, key), text }),
    ),
  );
