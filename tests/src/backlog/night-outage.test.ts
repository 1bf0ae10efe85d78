import { test } from 'node:test';
import { assertOutlastsNight, SUBSCRIBER_KINDS } from './night-outage.ts';

for (const [isPushed, part] of [
  [false, 'store'],
  [true, 'store'],
  [true, 'service'],
])
  for (const [name, kind] of Object.entries(SUBSCRIBER_KINDS))
    test(`a ${isPushed ? 'pushed' : 'pulled'} subscriber with ${name} outlasts twelve hours without its ${part}`, () =>
      assertOutlastsNight(kind, isPushed, { set: (value, { isDown }) => (isDown[part] = value) }));
