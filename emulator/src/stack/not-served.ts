/**
 * Handles Google REST paths that the stack does not serve. A service that is not running returns 404. Related APIs,
 * such as Firestore's index administration, return UNIMPLEMENTED and are counted.
 */
import { unimplemented } from '../edge/status.ts';
import { type RestAnswer, restError } from '../edge/rest-error.ts';
import { countUnimplemented, type Unimplemented } from '../edge/unimplemented.ts';
import type { Servers } from './servers.ts';
import { type Service, SERVICES, TITLE } from './services.ts';

export type NotServed = Readonly<{
  /** Returns undefined if the path belongs to none of the services. */
  answer(servers: Servers, method: string, path: string): RestAnswer | undefined;
  /** Returns the number of requests per method and path, such as `DELETE /v1/projects/…/topics/…`. */
  counts(service: Service): Readonly<Record<string, number>>;
}>;

const WHOSE: readonly (readonly [Service, RegExp])[] = [
  ['firestore', /^\/v1(?:beta1)?\/projects\/[^/]+\/databases(?:\/|$)/],
  ['pubsub', /^\/v1\/projects\//],
  ['tasks', /^\/v2(?:beta[23])?\/projects\//],
];

const SERVED: Readonly<Record<Service, string>> = {
  pubsub: 'the methods of google.pubsub.v1',
  firestore: 'the methods of google.firestore.v1, without listen and write',
  tasks: 'the methods of google.cloud.tasks.v2',
};

export function notServed(): NotServed {
  const missing = Object.fromEntries(SERVICES.map((service) => [service, countUnimplemented()])) as Readonly<
    Record<Service, Unimplemented>
  >;
  return {
    answer(servers, method, path) {
      const [service] = WHOSE.find(([, form]) => form.test(path)) ?? [];
      if (service === undefined) return undefined;
      if (servers[service] === undefined) {
        return {
          status: 404,
          body: { error: `Unknown path ${path}. This stack does not run ${TITLE[service]}.` },
        };
      }
      missing[service].count(`${method} ${withoutNames(path)}`);
      return restError(
        unimplemented(`${method} ${path} is not served here over REST. Expected: ${SERVED[service]}.`),
      );
    },
    counts: (service) => missing[service].counts(),
  };
}

/**
 * Replaces every second path segment, which is a resource name, so that requests to the same route are counted
 * together.
 */
const withoutNames = (path: string): string => path.replaceAll(/(\/(?!v\d)[^/:]+)\/[^/:]+/g, '$1/…');
