import { serveForwarder } from './parts/forwarder.ts';

serveForwarder('bare', () => Promise.resolve(true));
