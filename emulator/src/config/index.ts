export { checkConfig } from './check.ts';
export { CONFIG_FILE, type Config, type FunctionKind } from './config.ts';
export { deriveTopology, type Naming } from './derive.ts';
export { loadConfig } from './load.ts';
export { policySettings } from './policies.ts';
export type { DerivedFunction, Subscription, Topology } from './topology.ts';
