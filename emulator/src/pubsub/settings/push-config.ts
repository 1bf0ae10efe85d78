/** Validates and normalizes a push subscription's endpoint and message format. */
import { urlToHttpOptions } from 'node:url';
import { invalidArgument, unimplemented } from '../../edge/status.ts';
import { rejectUnsupportedFields } from './unsupported-fields.ts';
import type { PushConfig } from '../wire.ts';

/** The attribute that selects the envelope version. Both supported versions use the same format. */
const VERSION_ATTRIBUTE = 'x-goog-version';

/**
 * Validates a push config. Returns null for a pull subscription, which includes an empty endpoint. The result always
 * has an envelope version, with `version` as the default.
 *
 * Throws INVALID_ARGUMENT if the endpoint is not an HTTP(S) URL or `oidc_token` has no service account. Throws
 * UNIMPLEMENTED for an `oidc_token` if `canSignTokens` is false, and for any attribute other than a supported envelope version.
 */
export function parsePushConfig(
  request: PushConfig | null,
  canSignTokens: boolean,
  version = 'v1',
): PushConfig | null {
  if (request === null) return null;
  if (!canSignTokens) rejectUnsupportedFields('push_config', request, ['oidcToken']);
  if (request.oidcToken?.serviceAccountEmail === '') {
    throw invalidArgument('push_config.oidc_token.service_account_email must be set.');
  }
  for (const [key, value] of Object.entries(request.attributes)) {
    if (key !== VERSION_ATTRIBUTE || (value !== 'v1' && value !== 'v1beta2')) {
      throw unimplemented(`push_config.attributes ${key}=${value} is not implemented by this server`);
    }
  }
  if (request.pushEndpoint === '') return null;
  if (!isHttpUrl(request.pushEndpoint)) {
    throw invalidArgument(
      `Invalid push endpoint given (endpoint=${request.pushEndpoint}): a valid URL with http:// or https:// is needed.`,
    );
  }
  const { pushEndpoint, noWrapper } = request;
  const attributes = { [VERSION_ATTRIBUTE]: version, ...request.attributes };
  const endpointConfig = { pushEndpoint, attributes, oidcToken: request.oidcToken ?? null };
  return noWrapper
    ? { ...endpointConfig, noWrapper: { writeMetadata: noWrapper.writeMetadata } }
    : { ...endpointConfig, pubsubWrapper: request.pubsubWrapper ?? null };
}

/** Returns the subscription's configured envelope version. */
export const envelopeVersion = (config: PushConfig | null): string | undefined =>
  config?.attributes[VERSION_ATTRIBUTE];

/**
 * Returns whether the text is a usable HTTP(S) URL. `urlToHttpOptions` also throws for an invalid escape in the user
 * name or password, which would otherwise make every request throw.
 */
function isHttpUrl(text: string): boolean {
  try {
    const { protocol } = urlToHttpOptions(new URL(text));
    return protocol === 'http:' || protocol === 'https:';
  } catch {
    return false;
  }
}
