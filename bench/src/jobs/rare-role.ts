/**
 * Measures how long it takes to claim a job from a nearly empty queue (role) while another queue in the same table has
 * many ready jobs. The baseline is the usual single SQL statement, which filters with `role = any(…)` and sorts by
 * priority and time. It runs with the index that suits it best.
 */
import type pg from 'pg';
import { median } from '../median.ts';
import { fill, type Ground, type Print, rounded, timed } from './postgres-setup.ts';
import { CLAIM_TASK, indexTasks, makeTasks, TASK_INDEXES } from './task-table.ts';

const SCHEMA = 'rare';
const ROUNDS = 5;
/**
 * The number of claims that each implementation makes per round. It is low, because a baseline claim takes a second.
 */
const CLAIMS = 5;

type Compared = Readonly<{ oursMs: number; theirsMs: number; ratio: number }>;

export async function rareRole(
  { pool, store }: Ground,
  print: Print,
  rows: number,
): Promise<Readonly<Record<keyof typeof TASK_INDEXES, Compared> & { blocks: number }>> {
  const jobs = await store(SCHEMA);
  await fill(pool, SCHEMA, { role: 'common', count: rows });
  await fill(pool, SCHEMA, { role: 'rare', count: 10 });
  await makeTasks(pool, { common: rows, rare: 10 });
  await pool.query(`vacuum analyze "${SCHEMA}".job`);

  let call = 0;
  const claimOurs = async (): Promise<number> => {
    const claim = { roles: [{ role: 'rare', leaseMs: 30_000 }], limit: 1, suspect: true, ageingMs: 60_000 };
    let claimed: Awaited<ReturnType<typeof jobs.exchange>>['claimed'] = [];
    const spent = await timed(async () => {
      ({ claimed } = await jobs.exchange('bench', (call += 1), { renew: [], settle: [], claim }));
    });
    if (claimed.length !== 1) throw new Error('the rare job was not claimed');
    const settle = claimed.map(({ id, token }) => ({
      held: { id, token },
      ending: { kind: 'released' } as const,
    }));
    await jobs.exchange('bench', (call += 1), { renew: [], settle });
    return spent;
  };
  const claimTheirs = async (): Promise<number> => {
    let id: string | undefined;
    const spent = await timed(async () => {
      id = (await pool.query<{ id: string }>(CLAIM_TASK, [['rare']])).rows[0]?.id;
    });
    if (id === undefined) throw new Error('the rare task was not claimed');
    await pool.query(`update task set status = 'ready' where id = $1`, [id]);
    return spent;
  };

  const compared = async (name: keyof typeof TASK_INDEXES): Promise<Compared> => {
    await indexTasks(pool, name);
    const rounds: Compared[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const [ours, theirs]: [number[], number[]] = [[], []];
      for (let claim = 0; claim < CLAIMS; claim += 1) {
        ours.push(await claimOurs());
        theirs.push(await claimTheirs());
      }
      const [oursMs, theirsMs] = [median(ours), median(theirs)];
      rounds.push({
        oursMs: rounded(oursMs),
        theirsMs: rounded(theirsMs),
        ratio: rounded(theirsMs / oursMs),
      });
    }
    const of = (figure: keyof Compared): number => median(rounds.map((round) => round[figure]));
    const found = { oursMs: of('oursMs'), theirsMs: of('theirsMs'), ratio: of('ratio') };
    print(`  index ${TASK_INDEXES[name]}: ${found.oursMs} ms, with role = any ${found.theirsMs} ms`);
    return found;
  };
  const found = {
    order: await compared('order'),
    orderAndRole: await compared('orderAndRole'),
    blocks: await blocksOfClaim(pool),
  };
  await pool.query(`drop table task`);
  await pool.query(`drop schema "${SCHEMA}" cascade`);
  return found;
}

/** Returns the number of blocks that a claim of ten jobs reads across both roles' 20 priority levels. */
async function blocksOfClaim(pool: pg.Pool): Promise<number> {
  const levels = ['common', 'rare'].flatMap((role) =>
    Array.from({ length: 10 }, (_, priority) => ({ role, priority, lease_ms: 30_000 })),
  );
  type Explained = { 'QUERY PLAN': [{ Plan: Record<'Shared Hit Blocks' | 'Shared Read Blocks', number> }] };
  const text = `explain (analyze, buffers, format json) select "${SCHEMA}".claim_jobs($1, 10, 60000, 'bench', 0, true)`;
  const blocks: number[] = [];
  while (blocks.length < ROUNDS) {
    const { rows } = await pool.query<Explained>(text, [JSON.stringify(levels)]);
    blocks.push(
      ...rows.map(({ 'QUERY PLAN': [{ Plan }] }) => Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks']),
    );
  }
  return median(blocks);
}
