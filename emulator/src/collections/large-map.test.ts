import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { largeMap } from './large-map.ts';

test('largeMap behaves like a Map across segments, even if it changes during iteration', () => {
  const action = fc.tuple(fc.nat(20), fc.nat(9));
  fc.assert(
    fc.property(fc.array(action, { maxLength: 100, size: 'max' }), (actions) => {
      const [large, plain] = [largeMap<number, number>(2), new Map<number, number>()];
      const [ours, theirs] = [large.values(), plain.values()];
      for (const [value, [kind, key]] of actions.entries()) {
        assert.deepEqual([large.get(key), large.has(key)], [plain.get(key), plain.has(key)]);
        if (kind < 12) {
          assert.equal(large.set(key, value), !plain.has(key));
          plain.set(key, value);
        } else if (kind < 18) assert.equal(large.delete(key), plain.delete(key));
        else if (kind < 20) assert.deepEqual(ours.next(), theirs.next());
        else for (const map of [large, plain]) map.clear();
        assert.deepEqual([large.size(), large.toArray()], [plain.size, [...plain.values()]]);
      }
    }),
  );
});
