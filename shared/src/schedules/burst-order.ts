/**
 * Decides whether an arriving message is newer than the newest message of its debounce key. Only facts about the two
 * messages count, so that no move, retry or cancellation changes the answer.
 */
import { toNanoseconds } from '../core/timestamp.ts';
import { isForcedId, isStandInId } from '../publish/position.ts';
import {
  type Burst,
  compareVersions,
  type Entry,
  forwardedVersionId,
  isPending,
  type Rank,
  type Version,
} from './entry.ts';

/** What the rule knows about an arriving message. */
export type Arrival = Readonly<{
  position: Version;
  rank: Rank | undefined;
  /** Identifies the message and its copies. Undefined without a `dedupId`. */
  copyId: string | undefined;
  /** Newest wins has `onTie: lastPublished`, so equal versions have an order even between bursts. */
  isTieByFirstPublish?: boolean;
  /** It has been debounced before, so it is sent again on purpose. */
  isResent: boolean;
  /** Desk has sent it, so its publish time and its message ID are not those of its original. */
  isFromDesk: boolean;
  dedupId?: string | undefined;
  firstPublishMs: number;
  /** The time from which expiry counts its age. */
  ageStartMs: number;
}>;

/** `isGuess`: the answer rests on a message ID or a publish time that a dead letter has lost. */
type Order = Readonly<{ isNewer: boolean; isGuess: boolean }>;

export const burstOf = ({ burst, version }: Entry): Burst => burst ?? { position: version, seen: [] };

export const originalAtMsOf = ({ burst, atMs }: Entry): number => burst?.retry?.originalAtMs ?? atMs;

export function compareWithNewest(arrival: Arrival, version: Version, entry: Entry): Order {
  const { rank } = arrival;
  const newestRank = burstOf(entry).rank;
  const isSameScale = rank !== undefined && rank.scale === newestRank?.scale;
  const isSameRank = isSameScale && rank.value === newestRank.value;
  if (isLeftToNewestWins(arrival, entry, isSameRank)) return { isNewer: true, isGuess: false };
  if (!isSameScale || isRestart(arrival, entry)) return compareByTime(arrival, version, entry, false);
  if (isSameRank) return compareByTime(arrival, version, entry, true);
  const isHigher = toNanoseconds(rank.value) > toNanoseconds(newestRank.value);
  const isGuess = mayBeRestart(arrival, entry, isHigher);
  return { isNewer: isHigher || (isGuess && isForcedId(arrival.position.id)), isGuess };
}

/**
 * Once a burst has left, newest wins compares the versions. It has its own retention, and an operator can reset it. A
 * version that never ran must not block the messages that were published after its burst had ended.
 */
function isLeftToNewestWins(arrival: Arrival, entry: Entry, isSameRank: boolean): boolean {
  if (arrival.rank?.by !== 'version' || (isSameRank && arrival.isTieByFirstPublish)) return false;
  return entry.state === 'delivered' || (!isPending(entry) && arrival.firstPublishMs > entry.atMs);
}

function compareByTime(arrival: Arrival, version: Version, entry: Entry, isSameRank: boolean): Order {
  const { position, fromDesk } = burstOf(entry);
  // A rank may have moved the stored position, but not the stored time of the first publish.
  const byFirstPublish = isSameRank || arrival.isTieByFirstPublish === true;
  const own = byFirstPublish ? { ...arrival.position, atMs: arrival.firstPublishMs } : arrival.position;
  const newest = byFirstPublish ? { ...position, atMs: entry.version.atMs } : position;
  return {
    // The parts of a split message share their position.
    isNewer: (compareVersions(own, newest) || compareVersions(version, entry.version)) >= 0,
    isGuess:
      (arrival.isFromDesk || fromDesk === true) &&
      hasUnknownOrder(own, newest) &&
      !isNewestMessage(arrival, version, entry),
  };
}

/** Whether two different messages tie if one of them is retried: they share their first ID, or one has lost it. */
export const hasUnknownOrder = (left: Version, right: Version): boolean =>
  left.atMs === right.atMs && (left.id === right.id || isStandInId(left.id) || isStandInId(right.id));

/** Whether this is the key's newest message again, as a redelivery, a copy or a retry. */
export function isNewestMessage(arrival: Arrival, version: Version, entry: Entry): boolean {
  const { position, seen } = burstOf(entry);
  if (arrival.copyId !== undefined && arrival.copyId === seen.at(-1)?.id) return true;
  // Only forwarded messages can share a first ID.
  const isDirect = version.id === position.id || entry.version.id === position.id;
  return arrival.position.id === position.id && (isDirect || hasIdOfNewest(arrival, entry));
}

/** Whether this consumer generated the `dedupId` for the key's newest message, which was forwarded to it. */
export function hasIdOfNewest({ dedupId }: Arrival, entry: Entry): boolean {
  const prefix = `${entry.ref.source}/`;
  return (
    dedupId?.startsWith(prefix) === true &&
    entry.version.id === forwardedVersionId(burstOf(entry).position.id, dedupId.slice(prefix.length))
  );
}

/** How a numbered message left its stream. */
type Forwarding = Readonly<{ token: bigint; firstPublishMs: number; forwardedByMs: number }>;

const forwardingOf = (rank: Rank | undefined, firstPublishMs: number): Forwarding | undefined =>
  rank?.forward && { token: BigInt(rank.forward.token), firstPublishMs, forwardedByMs: rank.forward.atMs };

const forwardingsOf = (arrival: Arrival, entry: Entry): readonly (Forwarding | undefined)[] => [
  forwardingOf(arrival.rank, arrival.firstPublishMs),
  forwardingOf(burstOf(entry).rank, entry.version.atMs),
];

const follows = (later: Forwarding, earlier: Forwarding): boolean =>
  later.token > earlier.token && later.firstPublishMs > earlier.forwardedByMs;

/**
 * A stream forwards a number after all lower ones. So a message that was published after another had been forwarded is
 * newer, even if its number is lower: the stream has restarted.
 */
function isRestart(arrival: Arrival, entry: Entry): boolean {
  if (arrival.rank?.by !== 'sequence') return false;
  const [own, newest] = forwardingsOf(arrival, entry);
  if (own && newest) return follows(own, newest) || follows(newest, own);
  // A move sets the entry's time back.
  return arrival.firstPublishMs > Math.max(originalAtMsOf(entry), entry.version.publishMs ?? 0);
}

/** A retry no longer shows when its original was forwarded, which can have been at any time since its first publish. */
function mayBeRestart(arrival: Arrival, entry: Entry, isHigher: boolean): boolean {
  const [own, newest] = forwardingsOf(arrival, entry);
  const [higher, lower] = isHigher ? [own, newest] : [newest, own];
  const isHigherFromDesk = isHigher ? arrival.isFromDesk : burstOf(entry).fromDesk;
  if (!higher || !lower || !isHigherFromDesk) return false;
  return follows(lower, { ...higher, forwardedByMs: higher.firstPublishMs });
}
