/** The settings of a service with `url`, which runs the proxy. Run `npm run generate` after a change. */
import { ENV_KEYS } from './env.ts';
import { FORMATS } from './key.ts';

/** An optional port, path and query. A request would not carry a fragment. */
export const AFTER_HOST_PATTERN = '(:[0-9]{1,5})?([/?][!"$-~]*)?$';

export const PROXY_RULES = {
  devUrl: `^http://(localhost|127\\.0\\.0\\.1|\\[::1\\])${AFTER_HOST_PATTERN}`,
  /** Captures the service's name from either form of a Cloud Run origin, which may start with a revision's tag. */
  runOrigin: '^https://(?:.+---)?([^.]+)-(?:[0-9]+\\.[a-z0-9-]+|[a-z0-9]+-[a-z]+\\.a)\\.run\\.app\\b',
  /** Longer than Cloud Run's default of 300 s, so that the endpoint times out first. */
  defaultTimeout: '310s',
  maxTimeoutSeconds: { pushed: 560, alwaysOn: 59 * 60 },
  variables: {
    HANDLER_TIMEOUT: { pattern: FORMATS.duration.pattern, errorMessage: 'Use a duration such as 30s or 5m' },
    TOKEN_AUDIENCE: { pattern: '^[!-~]+$', errorMessage: 'Use an audience without spaces, or none' },
    ORDER_START: ENV_KEYS.ORDER_START.format,
    ORDER_ON_POISON: { pattern: '^(block|skip)$', errorMessage: 'Use block or skip' },
    CONCURRENCY: { pattern: '^[1-9][0-9]{0,5}$', errorMessage: 'Use an integer from 1 to 999999' },
  },
  /** Node, Google's clients or the library read these variables. */
  otherVariables: '^((NODE|GRPC|GOOGLE|OTEL)_.+|MAX_BYTES_IN_FLIGHT)$',
} as const;
