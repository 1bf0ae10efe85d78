/** Adds the resources that a user creates before `deploy` to the fake Google APIs. */
import type { Resources } from '../google/cloud.ts';

/** `states` has the state of each version, oldest first. */
export function addSecret(resources: Resources, id: string, states: readonly string[] = ['ENABLED']): void {
  const secret = `projects/demo-project/secrets/${id}`;
  resources.set(`secretmanager/${secret}`, { name: secret });
  for (const [index, state] of states.entries()) {
    const name = `${secret}/versions/${index + 1}`;
    resources.set(`secretmanager/${name}`, { name, state });
  }
}

export function addNetwork(resources: Resources, network: string, subnetworks: readonly string[]): void {
  resources.set(`compute/projects/demo-project/global/networks/${network}`, { name: network });
  for (const name of subnetworks)
    resources.set(`compute/projects/demo-project/regions/europe-west1/subnetworks/${name}`, { name });
}

export function addAccount(resources: Resources, email: string): void {
  const name = `projects/demo-project/serviceAccounts/${email}`;
  resources.set(`iam/${name}`, { name, email });
}
