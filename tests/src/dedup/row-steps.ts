/**
 * Generates random statements on a few keys and owners, which must give the same results in Postgres and in its model.
 * Time advances in steps of half an hour or more, so that no result depends on the machine's speed.
 */
import fc from 'fast-check';
import type { ClaimRequest } from '#shared/dedup/claim-store.ts';
import type { ClaimRows, TakeResult } from '#shared/dedup/row-claims.ts';

type Call = 'take' | 'take without leave' | 'renew' | 'finish' | 'free';
export type Step = Readonly<{ call: Call; key: number; owner: number }> | Readonly<{ passHours: number }>;

const HOUR_MS = 3_600_000;
const LEASE_MS = 2 * HOUR_MS;
const RETENTION_MS = 12 * HOUR_MS;

/** Time advances by fractional hours, to avoid landing exactly on an expiry. */
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      call: fc.constantFrom<Call>('take', 'take', 'take without leave', 'renew', 'finish', 'free'),
      key: fc.nat(1),
      owner: fc.nat(2),
    }),
  },
  { weight: 1, arbitrary: fc.constantFrom(0.5, 1.5, 2.5, 12.5).map((passHours) => ({ passHours })) },
);

export const steps = fc.array(step, { minLength: 20, maxLength: 40 });

export type Side = Readonly<{ rows: ClaimRows; pass(milliseconds: number): Promise<unknown> }>;

/**
 * Runs the steps on Postgres or on the model, and returns each result as text. Fencing tokens differ between the two,
 * so a result shows only whether its token increased.
 */
export async function answersOf(
  { rows, pass }: Side,
  name: string,
  list: readonly Step[],
): Promise<string[]> {
  const answers: string[] = [];
  const tokens = new Map<string, bigint>();
  const revisions = new Map<string, string>();
  for (const one of list) {
    if ('passHours' in one) {
      await pass(one.passHours * HOUR_MS);
      continue;
    }
    const request = requestOf(name, one.key, one.owner, one.call !== 'take without leave');
    const { key, owner } = request;
    switch (one.call) {
      case 'take':
      case 'take without leave': {
        const taking = await rows.take(request);
        const last = tokens.get(key) ?? 0n;
        if (taking.token !== undefined) {
          tokens.set(key, BigInt(taking.token));
          revisions.set(`${key} ${owner}`, taking.token);
        }
        answers.push(shownTaking(taking, last));
        break;
      }
      case 'renew':
        answers.push(`renew ${await rows.renew(request)}`);
        break;
      case 'finish': {
        const revision = revisions.get(`${key} ${owner}`) ?? '1';
        answers.push(`finish ${await rows.finish({ request, revision })}`);
        break;
      }
      case 'free':
        await rows.free(request);
        answers.push('free');
        break;
    }
  }
  return answers;
}

/** Two owners use the same data, and the third uses different data with the same key. */
function requestOf(name: string, key: number, owner: number, mayTakeOver: boolean): ClaimRequest {
  return {
    key: `${name} ${key}`,
    owner: `owner-${owner}`,
    fingerprint: owner === 2 ? 'B' : 'A',
    messageId: String(owner),
    leaseMs: LEASE_MS,
    retentionMs: RETENTION_MS,
    mayTakeOver,
  };
}

function shownTaking({ token, seen }: TakeResult, last: bigint): string {
  const taken =
    token === undefined ? 'refused' : BigInt(token) > last ? 'taken' : 'taken with a token of before';
  if (seen === undefined) return taken;
  const { state, owner, fingerprint, messageId, leftMs } = seen;
  // Omits the remaining time of a released row, because it has no meaning.
  const hours = state === 'free' ? '' : ` for ${Math.ceil(leftMs / HOUR_MS)} h`;
  return `${taken}, seen ${state}${hours} of ${owner} ${fingerprint} ${messageId}`;
}
