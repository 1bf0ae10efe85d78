/** PUBSUB_GUARANTEES decides whether it pulls or receives pushes, and which guarantees apply. */
import { guarantees } from 'pubsub-guarantees/app';
import { countHandled } from './parts/probe.ts';

guarantees().subscribe(process.env['SUBSCRIBER'] ?? '', countHandled);
