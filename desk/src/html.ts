import type { html } from 'hono/html';

/** A rendered template. Other templates insert it without escaping it again. */
export type Html = ReturnType<typeof html>;
