/**
 * Validates resource names and builds resource errors with the real service's wording. The rules are at
 * https://cloud.google.com/pubsub/docs/pubsub-basics#resource_names
 */
import { randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { invalidArgument, notFound, StatusError } from '../edge/status.ts';

/** The value of a subscription's `topic` after its topic was deleted. */
export const DELETED_TOPIC = '_deleted-topic_';

/** A resource ID has 3 to 255 characters and starts with a letter. */
const ID_PATTERN = /^[A-Za-z][A-Za-z0-9\-_.~+%]{2,254}$/;
const PROJECT_PATTERN = /^projects\/([^/]+)$/;

export type Collection = 'topics' | 'subscriptions' | 'snapshots' | 'schemas';

/** Throws INVALID_ARGUMENT unless `name` is a valid name in the collection, such as `projects/P/topics/T`. */
export function assertName(collection: Collection, name: string): void {
  const [rootSegment, project, collectionSegment, id, ...extraSegments] = name.split('/');
  const isValid =
    rootSegment === 'projects' &&
    project !== undefined &&
    project !== '' &&
    collectionSegment === collection &&
    id !== undefined &&
    ID_PATTERN.test(id) &&
    !id.startsWith('goog') &&
    extraSegments.length === 0;
  if (!isValid) {
    throw invalidArgument(
      `Invalid resource name given (name=${name}). Refer to https://cloud.google.com/pubsub/docs/pubsub-basics#resource_names for more information.`,
    );
  }
}

/**
 * Returns the name prefix of the project's resources in the collection. Throws INVALID_ARGUMENT unless `name` is
 * `projects/P`.
 */
export function projectPrefix(name: string, collection: Collection): string {
  if (!PROJECT_PATTERN.test(name)) throw invalidArgument(`Invalid project name given (name=${name}).`);
  return `${name}/${collection}/`;
}

/** Generates a name for a subscription or snapshot that is created without a name, as the service does. */
export const generatedName = (collection: Collection, project: string): string =>
  `projects/${project}/${collection}/generated-${randomBytes(8).toString('hex')}`;

/** The last part of a resource name, which is what the real service's errors show. */
export const resourceIdOf = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

export const projectOf = (name: string): string => name.split('/')[1] ?? '';

export const resourceNotFound = (name: string): StatusError =>
  notFound(`Resource not found (resource=${resourceIdOf(name)}).`);

/** Always throws: INVALID_ARGUMENT if the name is malformed, and NOT_FOUND otherwise. */
export function throwMissingResource(collection: Collection, name: string): never {
  assertName(collection, name);
  throw resourceNotFound(name);
}

export const alreadyExists = (name: string): StatusError =>
  new StatusError(
    status.ALREADY_EXISTS,
    `Resource already exists in the project (resource=${resourceIdOf(name)}).`,
  );
