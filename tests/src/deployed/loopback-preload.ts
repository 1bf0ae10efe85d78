/**
 * Keeps a program on loopback. The front's host names lead to the port FRONT_PORT, and a connection to any other name
 * or address fails. The program still checks the certificate against the real host name.
 */
import dns from 'node:dns';
import { Server, Socket, type TcpSocketConnectOpts } from 'node:net';

const LOOPBACK = '127.0.0.1';
const ALLOWED_HOST = /^(?:127\.0\.0\.1|localhost|endpoint\.example|\w+\.googleapis\.com)$/;

const blockedError = (host: string): Error =>
  Object.assign(new Error(`This test allows no connection to ${host}.`), { code: 'ENETUNREACH' });
const callbackIn = (args: readonly unknown[]): unknown[] => args.filter((each) => typeof each === 'function');

// gRPC resolves a name itself, and then connects to the address.
Object.assign(dns.promises, {
  resolveTxt: (host: string) => Promise.reject(blockedError(host)),
  async lookup(host: string, options?: dns.LookupOptions) {
    if (!ALLOWED_HOST.test(host)) throw blockedError(host);
    const address = { address: LOOPBACK, family: 4 };
    return options?.all ? [address] : address;
  },
});

/* oxlint-disable typescript/unbound-method -- each is called with its own `this` */
const { connect } = Socket.prototype;
Socket.prototype.connect = function (this: Socket, ...given: unknown[]) {
  // `net.connect` passes its arguments as one array.
  const [target, ...rest] = given.flat();
  const options =
    typeof target === 'object'
      ? target
      : { port: target, host: rest.find((each) => typeof each === 'string') };
  const { host = LOOPBACK, port } = options as TcpSocketConnectOpts;
  if (!ALLOWED_HOST.test(host)) throw blockedError(host);
  const localPort = Number(port) === 443 ? process.env['FRONT_PORT'] : port;
  return Reflect.apply(connect, this, [
    { ...options, host: LOOPBACK, port: localPort },
    ...callbackIn(rest),
  ]) as Socket;
};

const { listen } = Server.prototype;
Server.prototype.listen = function (this: Server, target?: unknown, ...rest: unknown[]) {
  const options = typeof target === 'object' ? target : { port: Number(target) };
  return Reflect.apply(listen, this, [{ ...options, host: LOOPBACK }, ...callbackIn(rest)]) as Server;
};
