/**
 * Protects the stack's HTTP servers from web pages. The servers listen on the loopback interface, so any page that is
 * open in a browser on this machine can send them requests. With DNS rebinding, it can even read the responses. A local
 * stack has no login, so the headers must show that a request does not come from another site:
 *
 * - `Host` must be a loopback name or address. A page whose name was rebound to 127.0.0.1 still sends its own name.
 * - `Origin`, which only browsers set, must be absent or this server's own origin. `null` is rejected.
 * - `Sec-Fetch-Site` must be absent, `same-origin` or `none` (an address that the user typed).
 *
 * Command-line clients and Google's libraries pass these checks. gRPC needs no guard, because browsers do not support
 * HTTP/2 without TLS.
 */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';

const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;
const ALLOWED_FETCH_SITES = new Set(['same-origin', 'none']);

/**
 * If the request comes from another site, responds with 403 and `{"error":"…"}` without reading the body, and returns
 * true.
 */
export function rejectIfCrossSite(request: IncomingMessage, response: ServerResponse): boolean {
  const error = findCrossSiteProblem(request.headers);
  if (error === undefined) return false;
  // Close the connection, because the unread body may be long or endless.
  response.writeHead(403, { 'content-type': 'application/json', connection: 'close' });
  response.end(`${JSON.stringify({ error })}\n`);
  return true;
}

/** Returns a one-line reason to reject the request, or undefined if it is allowed. */
function findCrossSiteProblem(headers: IncomingHttpHeaders): string | undefined {
  const { host, origin, 'sec-fetch-site': fetchSite } = headers;
  if (host === undefined || !LOOPBACK_HOST.test(host)) {
    return `The header Host is ${JSON.stringify(host ?? '')}. Expected: localhost, 127.0.0.1 or [::1], and a port.`;
  }
  if (origin !== undefined && origin.toLowerCase() !== `http://${host.toLowerCase()}`) {
    return `The header Origin is ${JSON.stringify(origin)}. Expected: none, or http://${host}.`;
  }
  if (
    fetchSite !== undefined &&
    !(typeof fetchSite === 'string' && ALLOWED_FETCH_SITES.has(fetchSite.toLowerCase()))
  ) {
    return `The header Sec-Fetch-Site is ${JSON.stringify(fetchSite)}. Expected: none, same-origin, or no such header.`;
  }
  return undefined;
}
