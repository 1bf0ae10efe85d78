/**
 * Keeps a form's result for the page that follows it. A URL carries only a notice's ID, so that nobody can craft a link
 * that shows their own text as Desk's.
 */
import { randomUUID } from 'node:crypto';
import type { Notice } from './page.ts';

export type Notices = Readonly<{
  /** Returns the notice's ID. */
  add(notice: Notice): string;
  of(noticeId: string | undefined): Notice | undefined;
}>;

const MAX_NOTICES = 100;

export function notices(): Notices {
  const noticesById = new Map<string, Notice>();
  return {
    add(notice) {
      const noticeId = randomUUID();
      noticesById.set(noticeId, notice);
      const [oldestId] = noticesById.keys();
      if (noticesById.size > MAX_NOTICES && oldestId !== undefined) noticesById.delete(oldestId);
      return noticeId;
    },
    of: (noticeId) => (noticeId === undefined ? undefined : noticesById.get(noticeId)),
  };
}
