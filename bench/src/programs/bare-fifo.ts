import { serveForwarder } from './parts/forwarder.ts';
import { isNext } from './parts/is-next.ts';

serveForwarder('fifo', ({ attributes }) => isNext(attributes));
