/** The text of a failed call, for logs, dead letters and Desk. It never has the URL's path or query. */
import { unescape } from 'node:querystring';
import { formatDuration } from '../core/duration.ts';
import type { Reply } from './reply.ts';
import type { ProxySettings } from './settings.ts';

const MAX_EXCERPT_CHARACTERS = 300;
const GRANT_ADVICE =
  " The proxy's account needs roles/run.invoker. If the endpoint checks the token itself, it must accept that account. Set TOKEN_AUDIENCE to the audience that it expects, or to none to send no token.";
const CLOUD_ADVICE: Readonly<Record<number, string>> = {
  401: GRANT_ADVICE,
  403: GRANT_ADVICE,
  404: " Check the URL's path and the endpoint's ingress. Internal ingress admits Pub/Sub, but not the proxy.",
};

export function describeReply(reply: Reply, { url, isLocal, timeoutMs }: ProxySettings): string {
  const target = new URL(url);
  const endpoint = `The endpoint at ${target.origin}`;
  if (reply.kind === 'timeout')
    return `${endpoint} did not respond within HANDLER_TIMEOUT (${formatDuration(timeoutMs)}).`;
  if (reply.kind === 'unreachable')
    return `${endpoint} is unreachable: ${reply.reason}.${isLocal ? ' Check that your server is running.' : ''}`;
  const { status, text = '' } = reply;
  if (status >= 300 && status < 400) return `${endpoint} returned ${status}. The proxy follows no redirect.`;
  // A response can quote data that the viewers of a deployed Desk may not read.
  return `${endpoint} returned ${status}.${isLocal ? excerptOf(text, target) : (CLOUD_ADVICE[status] ?? '')}`;
}

/** Error pages often repeat the URL, so each part of it that is long enough for a token is masked. */
function excerptOf(text: string, { pathname, search }: URL): string {
  const parts: readonly string[] = `${pathname}${search}`.match(/[^/?&=]{6,}/g) ?? [];
  const masked = parts
    .flatMap((part) => [part, unescape(part)])
    .reduce((rest, part) => rest.replaceAll(part, '[masked]'), text);
  return ` ${masked}`
    .replaceAll(/(?:<[^<>]*>|[\s\p{Cc}])+/gu, ' ')
    .slice(0, MAX_EXCERPT_CHARACTERS)
    .trimEnd();
}
