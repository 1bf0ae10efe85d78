import { serveForwarder } from './parts/forwarder.ts';
import { isNew } from './parts/is-new.ts';
import { isNext } from './parts/is-next.ts';

serveForwarder(
  'pipeline',
  async ({ messageId, attributes }) => (await isNew(messageId)) && isNext(attributes),
);
