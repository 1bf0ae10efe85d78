export const POST = (request) => globalThis.app.fetch(request);
