/** Derives the limit on bytes in flight from the memory of a process. */
import { number } from './options.ts';

const MIB = 1_048_576;
/**
 * What a process has without any message, and what a byte of a body takes at most while it is in flight: as it came, as
 * text, decoded, and in the requests to Firestore and Pub/Sub. `npm run bench -- memory` measures both together.
 */
const BASE_BYTES = 160 * MIB;
const FACTOR = 5;
/** A message of 10 MB in base64, with its attributes. */
const LARGEST_BYTES = 14 * MIB;

/**
 * The limit that fits a process with so much memory, in bytes: (memory - 160 MiB) / 5, and never less than one message
 * of 10 MB. 512 MiB give 70 MiB.
 *
 * @example
 * const limit = bytesFor(512 * 1_048_576); // 70 MiB
 */
export function bytesFor(memoryBytes: number): number {
  number('memoryBytes', memoryBytes);
  return Math.max(LARGEST_BYTES, Math.floor((memoryBytes - BASE_BYTES) / FACTOR));
}
