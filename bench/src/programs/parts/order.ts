/** A body of about 200 bytes. */
export const ORDER = { id: 17, note: 'x'.repeat(180) };
export const INSERT_ORDER = 'insert into orders (body) values ($1)';
