/** Explains the effects of an organization's policies, and of the `ingress` key that meets them. */
import type { ResourceChange } from './plan.ts';

/** Returns advice if an organization policy rejected a resource. Terraform reports errors only as text. */
export function explainPolicyViolation(errors: string): readonly string[] {
  // The length excludes a file in a build's output, such as constraints/unique.ts.
  if (!/\bconstraints\/\w+\.\w{6}|\borg\s+polic(y|ies)\b/i.test(errors)) return [];
  return [
    ...(/constraints\/(run|cloudfunctions)\.allowedIngress/.test(errors)
      ? [
          "Set `ingress:` to a value that your organization allows: internal or internal-and-cloud-load-balancing. A public service then needs your own load balancer, and Desk's pages need an exception.",
        ]
      : []),
    'For organization policies, see terraform/README.md#organization-policies.',
  ];
}

/** The address of a service from the config file. A user's own Terraform can have other Cloud Run services. */
const SERVICE_ADDRESS = /module\.services\["([^"]+)"\]\.google_cloud_run_v2_service\.service\b/;

/** Returns a warning for each `public` service that `ingress` closes. Only a public service has no invoker check. */
export const warnAboutClosedServices = (changes: readonly ResourceChange[]): readonly string[] =>
  changes.flatMap(({ address, change: { after } }) => {
    const name = SERVICE_ADDRESS.exec(address)?.[1];
    const { ingress, invoker_iam_disabled: isPublic } = after ?? {};
    if (name === undefined || isPublic !== true || !String(ingress).startsWith('INGRESS_TRAFFIC_INTERNAL'))
      return [];
    const step =
      ingress === 'INGRESS_TRAFFIC_INTERNAL_ONLY'
        ? 'set `ingress: internal-and-cloud-load-balancing` and '
        : '';
    return `Warning: the service ${name} is public, but \`ingress\` closes its URL to direct traffic from the internet. To reach it from there, ${step}use your own load balancer.`;
  });
