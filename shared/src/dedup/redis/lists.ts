/** Claims a list with single claims, which share commands, and completes it with one script. */
import type { ClaimAnswer, ClaimLists, ClaimStore } from '../claim-store.ts';
import type { RedisCalls } from './calls.ts';
import { completionOf } from './records.ts';
import { COMPLETE_ALL_SCRIPT } from './scripts.ts';

export function redisLists(store: ClaimStore, calls: RedisCalls, prefix: string): ClaimLists {
  const withdraw = async (answer: ClaimAnswer): Promise<ClaimAnswer> => {
    if (answer.kind !== 'claimed') return answer;
    await store.release(answer.held);
    return { kind: 'inProgress', remainingMs: 0 };
  };
  return {
    async claim(requests) {
      const answers = await Promise.all(requests.map((request) => store.claim(request)));
      // These claims may have revealed a cluster. The list could not be completed there, so its work must not start.
      return calls.canShareCommand() ? answers : Promise.all(answers.map(withdraw));
    },
    async complete(held) {
      if (held.length === 0) return 'completed';
      const retentionMs = Math.max(...held.map(({ request }) => request.retentionMs));
      const completions = held.map((claim) => completionOf(prefix, claim));
      const [reply] = await calls.callAtomically(COMPLETE_ALL_SCRIPT, [retentionMs], completions);
      return Number(reply) === 1 ? 'completed' : 'stolen';
    },
  };
}
