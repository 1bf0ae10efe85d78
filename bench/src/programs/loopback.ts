/** A preload for both sides of a push benchmark. It reads the signing keys from KEYS_URL and binds servers to loopback. */
import { Server } from 'node:http';
import { OAuth2Client } from 'google-auth-library';

/* oxlint-disable typescript/unbound-method -- each is called with its own `this` */
const { getFederatedSignonCertsAsync } = OAuth2Client.prototype;
OAuth2Client.prototype.getFederatedSignonCertsAsync = function (this: OAuth2Client) {
  Object.assign(this.endpoints, { oauth2FederatedSignonPemCertsUrl: process.env['KEYS_URL'] ?? '' });
  return getFederatedSignonCertsAsync.call(this);
};

const { listen } = Server.prototype;
Server.prototype.listen = function (this: Server, target: unknown, ...rest: unknown[]) {
  const options = typeof target === 'object' ? target : { port: Number(target) };
  const callback = rest.find((each) => typeof each === 'function');
  return Reflect.apply(listen, this, [{ ...options, host: '127.0.0.1' }, callback]) as Server;
};
