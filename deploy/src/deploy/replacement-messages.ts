/** Decides what a replaced subscription keeps, and has the texts with which both deployment routes describe it. */

type Settings = Readonly<{ topic: unknown; isOrdered: boolean }>;

/** Returns why a snapshot cannot move the backlog, or undefined if it can. */
export function findBacklogObstacle(old: Settings, replacement: Settings): string | undefined {
  if (old.topic !== replacement.topic) return 'its topic changes';
  // Google's emulator rejects a seek of an ordered subscription to an unordered snapshot.
  return replacement.isOrdered && !old.isOrdered ? 'it gains message ordering' : undefined;
}

export const describePause = (name: string): string =>
  `The new subscription ${name} holds its messages until a release succeeds or a program pulls them. Reverting the edit with --retire replaces it again, which can lose those messages.`;

export function warnAboutReplacement(name: string, obstacle: string | undefined): string {
  const backlog =
    obstacle === undefined
      ? 'A snapshot moves its backlog, so a message that is handled during those seconds can arrive again. If the move is interrupted, deploy again to finish it.'
      : `No snapshot can move its backlog, because ${obstacle}. Messages that still wait, or are published during the seconds of the replacement, are lost. If deploy fails between deleting and creating the subscription, messages are lost until you run it again.`;
  return `Warning: delivery pauses, because a subscription is replaced first. ${backlog} ${describePause(name)}`;
}
