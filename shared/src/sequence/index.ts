/** `pubsub-guarantees/sequence`: sequence numbers for publishers. The Firestore store is in `/order/firestore`. */
export type { CounterStore } from './counter-store.ts';
export { type Numbered, type Sequencer, type SequencerOptions, sequencer } from './sequencer.ts';
