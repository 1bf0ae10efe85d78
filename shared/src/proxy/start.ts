import { guarantees } from '../app/guarantees.ts';
import { readSettings } from '../app/settings.ts';
import { systemClock } from '../core/clock.ts';
import { proxyHandlers } from './handler.ts';
import { type Authorize, httpPost } from './http-post.ts';
import { readProxySettings } from './settings.ts';

/** Subscribes every subscriber of this process's service. Throws ConfigError. */
export function startProxy(authorizerFor: (audience: string) => Authorize): void {
  const settings = readProxySettings(process.env);
  const { service, subscribers, runBy } = readSettings(process.env, {});
  const clock = systemClock();
  const handlerFor = proxyHandlers(settings, clock, httpPost(settings, clock, authorizerFor));
  const app = guarantees();
  for (const [name, subscriber] of subscribers)
    if (runBy.get(name) === service?.name) app.subscribe(name, handlerFor(subscriber), settings.options);
}
