import { outageTests } from './outage-tests.ts';

// Twenty deliveries take 2.3 hours, so a dead-letter policy with that limit would fail here.
outageTests(2.5, ['Firestore']);
