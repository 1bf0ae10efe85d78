import { outageTests } from './outage-tests.ts';

// From Friday at 18:00 until Monday at 09:00.
outageTests(63);
