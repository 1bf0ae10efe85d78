import { createClient } from 'redis';
import { runOnce } from 'pubsub-guarantees/dedup';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';

const redis = createClient({ url: process.env['REDIS_URL']! }).on('error', console.error);
await redis.connect();
const once = runOnce(redisClaims(redis), { consumer: 'send-mail' });

await once('order-17', () => console.log('sending the receipt'));
