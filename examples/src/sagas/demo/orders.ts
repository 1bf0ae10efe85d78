/** The demo's orders, and the failure that each kind of order causes. */
import type { FoodOrder } from '../food-order.ts';

type Kind = Readonly<{ kind: string; share: number; to: string; dish: string }>;

/** `share` is the number of such orders in every sixteen. `placed` mixes their order. */
const KINDS: readonly Kind[] = [
  { kind: 'ordinary', share: 9, to: 'High Street', dish: 'rice' },
  { kind: 'no courier goes there', share: 3, to: 'far side', dish: 'rice' },
  { kind: 'the kitchen has none', share: 2, to: 'Mill Lane', dish: 'soup' },
  { kind: 'the kitchen does not answer', share: 2, to: 'Mill Lane', dish: 'stew' },
];

const SIXTEEN = KINDS.flatMap((kind) => Array.from({ length: kind.share }, () => kind));
/** The stride is coprime to sixteen, so each round uses all sixteen orders and mixes their kinds. */
const STRIDE = 7;

export type Placed = Readonly<{ kind: string; order: FoodOrder }>;

export const placed = (count: number): readonly Placed[] =>
  Array.from({ length: count }, (_, index) => {
    const chosen = SIXTEEN[(index * STRIDE) % SIXTEEN.length];
    if (chosen === undefined) throw new Error('there is no kind of order');
    const { kind, to, dish } = chosen;
    return { kind, order: { id: `order-${index + 1}`, total: 990 + index, to, dish } };
  });
