/** An HTTP request in a form that does not depend on a framework. */

export type HttpRequest = Readonly<{
  method: string;
  /** The request headers. Names are case-insensitive. */
  headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The request body as raw bytes. Do not parse it first. */
  rawBody: Uint8Array;
}>;

/** Headers with lowercase names. Repeated headers are joined as in RFC 9110, section 5.3. */
export type Headers = ReadonlyMap<string, string>;

export function headersOf(request: HttpRequest): Headers {
  const headers = new Map<string, string>();
  for (const [name, value] of Object.entries(request.headers)) {
    if (value !== undefined)
      headers.set(name.toLowerCase(), typeof value === 'string' ? value : value.join(', '));
  }
  return headers;
}

/** The media type without its parameters, in lower case; empty when there is none. */
export const mediaType = (headers: Headers): string =>
  (headers.get('content-type') ?? '').split(';', 1).join('').trim().toLowerCase();
