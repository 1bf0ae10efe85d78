/**
 * Restricts the stack's outgoing requests, such as pushes and tasks, to loopback addresses unless configured otherwise.
 * Without this, a client that can publish or create a task could reach any host that the machine can reach. A host name
 * is checked by the addresses that it resolves to at connection time.
 */
import { lookup, type LookupAddress } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';

const LOOPBACK_ADDRESSES = new BlockList();
LOOPBACK_ADDRESSES.addSubnet('127.0.0.0', 8, 'ipv4');
LOOPBACK_ADDRESSES.addAddress('::1', 'ipv6');
LOOPBACK_ADDRESSES.addSubnet('::ffff:127.0.0.0', 104, 'ipv6');

const isLoopback = (address: string): boolean =>
  LOOPBACK_ADDRESSES.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4');

/**
 * Returns an error message if the URL's host is a non-loopback IP address. Host names are checked later, by
 * `loopbackLookup`.
 */
export function checkRemoteTarget({ hostname }: URL): string | undefined {
  const address = hostname.replace(/^\[|\]$/g, '');
  return isIP(address) === 0 || isLoopback(address) ? undefined : notLoopbackMessage(hostname);
}

/** A DNS lookup that fails if any resolved address is not a loopback address. */
export const loopbackLookup: LookupFunction = (hostname, options, callback) => {
  lookup(hostname, { ...options, all: true }, (error, addresses: LookupAddress[]) => {
    if (error !== null) return callback(error, []);
    const remoteAddress = addresses.find(({ address }) => !isLoopback(address));
    if (remoteAddress !== undefined)
      return callback(new Error(notLoopbackMessage(`${hostname} (${remoteAddress.address})`)), []);
    const [firstAddress] = addresses;
    if (options.all || firstAddress === undefined) callback(null, addresses);
    else callback(null, firstAddress.address, firstAddress.family);
  });
};

const notLoopbackMessage = (host: string): string =>
  `${host} is not an address of this machine. Expected: localhost, 127.0.0.1, [::1], and any with --remote-targets (remoteTargets: true).`;
