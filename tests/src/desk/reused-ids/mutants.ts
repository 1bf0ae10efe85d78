/** Deliberately broken deployments. Each changes a value on its way to a store, a topic or the selector. */
import { omitAttributes } from '#shared/core/attributes.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import type { Write } from '#shared/desk/core/records.ts';
import { type Deployed, THIS_TREE } from './deployment.ts';
import type { Invariant } from './play.ts';

type Mutant = Readonly<{ name: string; breaks: Invariant; way: Deployed }>;

const withPorts = (replace: (desk: Desk) => Partial<Desk>): Deployed => ({
  ...THIS_TREE,
  deskWorld(...args) {
    const world = THIS_TREE.deskWorld(...args);
    Object.assign(world.desk, replace(world.desk));
    return world;
  },
});

/** Replaces the ID that an edit stores in a dead letter. Replays still compute the real ID. */
const withEditedIds = (replace: (id: string, deadLetter: string) => string): Deployed =>
  withPorts(({ records }) => {
    const mutate = (write: Write): Write => {
      if (write.collection !== 'dead-letters') return write;
      const json = JSON.stringify(write.value).replaceAll(/edited\/[\w-]+/g, (id) => replace(id, write.id));
      return { ...write, value: JSON.parse(json) as Write['value'] };
    };
    return { records: { ...records, commit: (writes) => records.commit(writes.map(mutate)) } };
  });

export const mutants: readonly Mutant[] = [
  {
    name: 'new IDs that differ between edit and replay',
    breaks: 'no event takes effect twice',
    way: withEditedIds((id) => id.replace('edited/', 'other/')),
  },
  {
    name: 'a new ID for each dead letter of one event',
    breaks: 'no event takes effect twice',
    way: withEditedIds((_id, deadLetter) => `other/${deadLetter}`),
  },
  {
    name: 'a selector that replaces a new ID',
    breaks: 'every event takes effect',
    way: {
      ...THIS_TREE,
      select:
        (...args) =>
        (next) => {
          const handler = THIS_TREE.select(...args)(next);
          return (message, context) =>
            handler({ ...message, attributes: omitAttributes(message.attributes, ['resentAs']) }, context);
        },
    },
  },
];
