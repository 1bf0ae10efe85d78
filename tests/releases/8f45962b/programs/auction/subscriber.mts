import { guarantees } from 'pubsub-guarantees/app';

guarantees().subscribe('auction', (message) => console.log(`bid ${message.attributes['sequence']}`));
await import('../examples/src/counter.ts');
