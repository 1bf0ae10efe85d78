/**
 * Handles Google REST paths that the stack does not serve. A service that is not running returns 404. Related APIs,
 * such as Firestore's index administration, return UNIMPLEMENTED and are counted.
 */
import { unimplemented } from '../../edge/status.ts';
import { type RestResponse, restError } from '../../edge/rest-error.ts';
import { countUnimplemented, type UnimplementedCounter } from '../../edge/unimplemented.ts';
import type { Servers } from '../servers.ts';
import { type Service, SERVICES, SERVICE_TITLES } from '../../services.ts';

export type UnservedPaths = Readonly<{
  /** Returns undefined if the path belongs to none of the services. */
  answer(servers: Servers, method: string, path: string): RestResponse | undefined;
  /** Returns the number of requests per method and path, such as `DELETE /v1/projects/…/topics/…`. */
  counts(service: Service): Readonly<Record<string, number>>;
}>;

const SERVICE_PATH_PATTERNS: readonly (readonly [Service, RegExp])[] = [
  ['firestore', /^\/v1(?:beta1)?\/projects\/[^/]+\/databases(?:\/|$)/],
  ['pubsub', /^\/v1\/projects\//],
  ['tasks', /^\/v2(?:beta[23])?\/projects\//],
];

const SUPPORTED_METHODS: Readonly<Record<Service, string>> = {
  pubsub: 'the methods of google.pubsub.v1',
  firestore: 'the methods of google.firestore.v1, without listen and write',
  tasks: 'the methods of google.cloud.tasks.v2',
};

export function createUnservedPaths(): UnservedPaths {
  const counters = Object.fromEntries(SERVICES.map((service) => [service, countUnimplemented()])) as Readonly<
    Record<Service, UnimplementedCounter>
  >;
  return {
    answer(servers, method, path) {
      const [service] = SERVICE_PATH_PATTERNS.find(([, pattern]) => pattern.test(path)) ?? [];
      if (service === undefined) return undefined;
      if (servers[service] === undefined) {
        return {
          status: 404,
          body: { error: `Unknown path ${path}. This stack does not run ${SERVICE_TITLES[service]}.` },
        };
      }
      counters[service].count(`${method} ${maskResourceNames(path)}`);
      return restError(
        unimplemented(
          `${method} ${path} is not served here over REST. Expected: ${SUPPORTED_METHODS[service]}.`,
        ),
      );
    },
    counts: (service) => counters[service].counts(),
  };
}

/**
 * Replaces every second path segment, which is a resource name, so that requests to the same route are counted
 * together.
 */
const maskResourceNames = (path: string): string => path.replaceAll(/(\/(?!v\d)[^/:]+)\/[^/:]+/g, '$1/…');
