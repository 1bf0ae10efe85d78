/** Reads the environment of a deployed Desk. No setting can disable authentication. */
import { type Description, parseDescription, type Role, ROLES } from 'pubsub-guarantees/desk';
import { bad, choice, type Environment, optional, required } from 'pubsub-guarantees/environment';

export type Config = Readonly<{
  description: Description;
  port: number;
  mode: 'view' | 'operate';
  audience: string;
  /** By e-mail address or by domain, in lower case. */
  roles: ReadonlyMap<string, Role>;
  hidesData: boolean;
  /** Host names in addition to the platform's own. */
  hosts: readonly string[];
}>;

/** https://cloud.google.com/iap/docs/signed-headers-howto#verifying_the_jwt_payload */
const AUDIENCE_PATTERN =
  /^\/projects\/\d+\/(locations\/[\w-]+\/services|apps|global\/backendServices)\/[\w:.-]+$/;
const AUDIENCE_FORMATS =
  '/projects/NUMBER/ and then locations/REGION/services/NAME, apps/PROJECT or global/backendServices/ID';
const DOMAIN_PATTERN = /^[a-z0-9-]+(\.[a-z0-9-]+)+$/;

/** Throws ConfigError. */
export function readConfig(environment: Environment): Config {
  const audience = required(environment, 'IAP_AUDIENCE', AUDIENCE_FORMATS);
  if (!AUDIENCE_PATTERN.test(audience)) throw bad('IAP_AUDIENCE', audience, AUDIENCE_FORMATS);
  const port = optional(environment, 'PORT') ?? '8080';
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw bad('PORT', port, 'a port number up to 65535');
  const hosts = readList(environment, 'DESK_HOSTS');
  const invalidHost = hosts.find((host) => !DOMAIN_PATTERN.test(host));
  if (invalidHost !== undefined) throw bad('DESK_HOSTS', invalidHost, 'host names such as desk.example.com');
  return {
    description: parseDescription(required(environment, 'DESK_DESCRIPTION', 'the text of guarantees.json')),
    port: Number(port),
    mode: choice(environment, 'DESK_MODE', ['view', 'operate']),
    audience,
    roles: readRoles(environment),
    hidesData: choice(environment, 'DESK_PAYLOADS', ['show', 'hide']) === 'hide',
    hosts,
  };
}

const readList = (environment: Environment, variable: string): readonly string[] =>
  optional(environment, variable)
    ?.toLowerCase()
    .split(/\s*,\s*/) ?? [];

function readRoles(environment: Environment): Config['roles'] {
  const roles = new Map<string, Role>();
  for (const entry of readList(environment, 'DESK_ROLES')) {
    const [, principal = '', domain = '', roleName] = /^((?:[^@\s:=]+@)?([^@=]+))=(\w+)$/.exec(entry) ?? [];
    const role = ROLES.find((candidate) => candidate === roleName);
    if (role === undefined || !DOMAIN_PATTERN.test(domain) || roles.has(principal)) {
      throw bad(
        'DESK_ROLES',
        entry,
        `ADDRESS=ROLE or DOMAIN=ROLE, each once, with one of ${ROLES.join(', ')}`,
      );
    }
    roles.set(principal, role);
  }
  return roles;
}
