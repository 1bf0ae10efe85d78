export { type FunctionKind, policySettings } from '../model/index.js';
export { checkConfig } from './check.ts';
export { CONFIG_FILE, type Config } from './config.ts';
export { deriveTopology, type ResourceNaming } from './derive.ts';
export { loadConfig } from './load.ts';
export { configWarnings } from './rules.ts';
export type { DerivedFunction, Subscription, Topology } from './topology.ts';
