/** The parts of the output of `terraform show -json` that `deploy` reads. */
export type Attributes = Readonly<Record<string, unknown>> | null;

export type ResourceChange = Readonly<{
  address: string;
  previous_address?: string;
  type: string;
  action_reason?: string;
  change: Readonly<{
    actions: readonly string[];
    before: Attributes;
    after?: Attributes;
    after_unknown?: object;
    importing?: object;
    replace_paths?: readonly (readonly unknown[])[];
  }>;
}>;

export type StateModule = Readonly<{
  resources?: readonly Readonly<{ address: string; values: Attributes }>[];
  child_modules?: readonly StateModule[];
}>;

type ConfiguredModule = Readonly<{
  variables?: Readonly<Record<string, object>>;
  module_calls?: Readonly<Record<string, Readonly<{ module?: ConfiguredModule }>>>;
}>;

export type Plan = Readonly<{
  configuration?: Readonly<{ root_module?: ConfiguredModule }>;
  checks?: readonly Readonly<{
    address: { name?: string };
    instances?: readonly { problems?: readonly { message: string }[] }[];
  }>[];
  prior_state?: Readonly<{ values?: Readonly<{ root_module: StateModule }> }>;
  resource_changes?: readonly ResourceChange[];
  /** The differences between the state and the live resources. */
  resource_drift?: readonly ResourceChange[];
  planned_values?: object;
  errored?: boolean;
}>;
