/**
 * The events and listeners of the choreographed food order. Each event has a topic, and each listener has a
 * subscription.
 */
export const EVENTS = ['placed', 'paid', 'found', 'confirmed', 'refused', 'failed'] as const;
export type EventName = (typeof EVENTS)[number];

export const eventTopic = (event: EventName): string => `food-event-${event}`;

/** The kitchen publishes `refused`, which releases the courier. `failed` then releases the payment. */
export const LISTENS = {
  payments: {
    placed: 'food-event-placed-payments',
    confirmed: 'food-event-confirmed-payments',
    failed: 'food-event-failed-payments',
  },
  couriers: { paid: 'food-event-paid-couriers', refused: 'food-event-refused-couriers' },
  kitchen: { found: 'food-event-found-kitchen' },
} as const satisfies Readonly<Record<string, Readonly<Partial<Record<EventName, string>>>>>;
export type ServiceName = keyof typeof LISTENS;
