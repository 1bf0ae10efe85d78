/** The places in which other plans keep messages. */
import { storeUnavailable } from '../../core/errors.ts';
import type { Desk } from '../core/desk.ts';
import { parseAttributes } from '../../core/parameters.ts';
import { rangeOf } from '../core/records.ts';
import { findReplayCopy, isReplayCopyId, planIdOfCopy } from '../replays/copies.ts';
import { readAllPages } from '../plans/kind.ts';
import { changePlan, isActive, type Plan } from '../plans/plan.ts';
import { asMessage, type Copy, type Place } from './place.ts';

async function copyOfReplay({ records, description }: Desk, id: string): Promise<Copy<string> | undefined> {
  const copy = await findReplayCopy(records, id);
  const plan = copy && (await records.get<Plan>('plans', planIdOfCopy(id)))?.value;
  return (
    copy && {
      address: id,
      message: copy.message,
      topic: description.functions.find(({ consumer }) => consumer === plan?.input['consumer'])?.returnTopic,
      isPublished: plan?.state === 'done',
      location: 'a replay',
      async erase() {
        if (!(await records.remove('plans', copy.record, copy.record.value)))
          throw storeUnavailable('Another process changed the copy of a replay.');
      },
    }
  );
}

/** It reads by ID, because a dry run that has failed leaves copies that no plan lists. */
export const REPLAY_COPIES: Place<string> = {
  name: 'replay-copy',
  meaning: 'A replay has copied it. The copy will be deleted.',
  plural: 'copies of replays',
  sources: () => ['Desk'],
  async *read({ desk }) {
    for await (const ids of readAllPages(({ after }) => desk.records.listIds('plans', after)))
      for (const id of ids.filter(isReplayCopyId)) yield [(await copyOfReplay(desk, id)) ?? []].flat();
  },
  find: ({ desk }, _source, id) => copyOfReplay(desk, id),
};

function copyOfFill({ records }: Desk, { id, action, input }: Plan): Copy<string> | undefined {
  const { key, data = '', set } = input as Readonly<{ key: string; data?: string; set: readonly string[] }>;
  if (action !== 'streams fill' || data.length + set.length === 0) return undefined;
  const attributes = { ...parseAttributes('set', set), sequenceKey: key };
  return {
    address: id,
    message: { ...asMessage(Buffer.from(data, 'base64')), attributes },
    location: `plan ${id}`,
    async erase() {
      await changePlan(records, id, (plan) => {
        if (isActive(plan)) throw storeUnavailable(`Plan ${id} is sending the message.`);
        const state = plan.state === 'done' ? 'done' : 'stopped';
        return { plan: { ...plan, state, input: { ...plan.input, data: undefined, set: [] } } } as const;
      });
    },
  };
}

export const FILLED_NUMBERS: Place<string> = {
  name: 'fill',
  meaning: 'An operator has entered it for a missing number. It will be deleted from that plan.',
  plural: 'filled numbers',
  sources: () => ['Desk'],
  async *read({ desk }) {
    const query = { ...rangeOf('byTime', ''), limit: 100 };
    for await (const page of readAllPages((at) => desk.records.list<Plan>('plans', { ...query, ...at })))
      yield page.flatMap(({ value }) => copyOfFill(desk, value) ?? []);
  },
  async find({ desk }, _source, id) {
    const plan = await desk.records.get<Plan>('plans', id);
    return plan && copyOfFill(desk, plan.value);
  },
};
