import { Redis } from 'ioredis';
import { serveForwarder } from './parts/forwarder.ts';

const redis = new Redis(process.env['REDIS_URL'] ?? '');
serveForwarder('dedup', async ({ messageId }) => (await redis.set(messageId, 1, 'EX', 3_600, 'NX')) !== null);
