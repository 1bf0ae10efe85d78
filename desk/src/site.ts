/** The security headers and static assets that both the local and the deployed Desk serve. */
import { readFileSync } from 'node:fs';
import { Hono } from 'hono';

const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
};

const ASSET_CONTENT_TYPES = {
  'desk.css': 'text/css; charset=utf-8',
  'desk.js': 'text/javascript; charset=utf-8',
  'desk.svg': 'image/svg+xml',
} as const;

export function createBaseApp(): Hono {
  const app = new Hono();
  app.use(async (context, next) => {
    await next();
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) context.header(name, value);
  });
  for (const [name, contentType] of Object.entries(ASSET_CONTENT_TYPES)) {
    const bytes = new Uint8Array(readFileSync(new URL(`../assets/${name}`, import.meta.url)));
    app.get(`/desk/assets/${name}`, (context) => context.body(bytes, 200, { 'content-type': contentType }));
  }
  return app;
}
