import { guarantees } from 'pubsub-guarantees/app';

guarantees().subscribe('tracking', (message) => console.log(message.text()));
