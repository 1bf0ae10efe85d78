/** Keeps gRPC calls to the stack away from an HTTP proxy. gRPC proxies even loopback calls. */
import { BlockList, isIPv4 } from 'node:net';

const STACK_ADDRESS = '127.0.0.1';

/**
 * Returns the variable that exempts the stack's address, if one is needed. gRPC reads only the lowercase variables.
 * `no_proxy` stays unchanged, because other programs read it too, and `node --env-file` could not replace it.
 */
export function proxyExemption(
  environment: NodeJS.ProcessEnv = process.env,
): Readonly<Record<string, string>> {
  const { grpc_proxy, https_proxy, http_proxy, no_grpc_proxy, no_proxy } = environment;
  if (!(grpc_proxy || https_proxy || http_proxy)) return {};
  const entries = (no_grpc_proxy || no_proxy || 'localhost').split(',');
  if (!entries.some(coversStack))
    return { no_grpc_proxy: [...new Set([...entries, 'localhost', STACK_ADDRESS])].join(',') };
  // gRPC ignores `no_proxy` once `no_grpc_proxy` is set, so a copy would hide a host that the user's program adds later.
  // An existing `no_grpc_proxy` may be this process's own, which other terminals still need.
  return no_grpc_proxy ? { no_grpc_proxy } : {};
}

function coversStack(entry: string): boolean {
  const [, address = '', prefix = '32'] = /^([\d.]+)(?:\/([12]?\d|3[0-2]))?$/.exec(entry) ?? [];
  if (!isIPv4(address)) return false;
  const range = new BlockList();
  range.addSubnet(address, Number(prefix));
  return range.check(STACK_ADDRESS);
}
