import { serveForwarder } from './parts/forwarder.ts';
import { isNew } from './parts/is-new.ts';

serveForwarder('dedup', ({ messageId }) => isNew(messageId));
