/** Finds passwords that a deployment would show in plain text. No message quotes a value. */
import type { Config, ConfigProblem } from './config.ts';

/** `URL` cannot parse a connection string with several hosts, or with none as for Cloud SQL's socket. */
const URL_PARTS = /^[\w+.:-]+:\/\/(?:(?<user>[^/?#]*)@)?(?<hosts>[^/?#]*)[^?]*(?<query>.*)$/s;
const LOOPBACK_HOST = /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/i;

/** A password for a loopback host is a placeholder, such as the one that `prisma generate` needs. */
function hasRemotePassword(value: unknown): boolean {
  if (typeof value !== 'string') return false;
  const { user = '', hosts = '', query = '' } = URL_PARTS.exec(value.trim())?.groups ?? {};
  const parameters = new URLSearchParams(query);
  if (!/:./.test(user) && !parameters.get('password')) return false;
  return !(parameters.get('host') ?? hosts).split(',').every((host) => LOOPBACK_HOST.test(host));
}

const variablesWithPassword = (env: Readonly<Record<string, unknown>> = {}): string[] =>
  Object.keys(env).filter((variable) => hasRemotePassword(env[variable]));

export const findPlainPasswords = ({ services, build }: Config): ConfigProblem[] => [
  ...Object.entries(services).flatMap(([name, { env }]) =>
    variablesWithPassword(env).map((variable) => ({
      keys: ['services', name, 'env', variable],
      text: `${variable} of ${name} has a password, which anyone who can view the service can read. Use { secret: ID }`,
    })),
  ),
  ...variablesWithPassword(build?.env).map((variable) => ({
    keys: ['build', 'env', variable],
    text: `${variable} of build.env has a password, which anyone who can view the build can read. Use a URL without it`,
  })),
];
