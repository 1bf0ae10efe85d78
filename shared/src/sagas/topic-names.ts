/**
 * Expands short topic IDs to full names. A receiver would resolve a short ID in its own project, which may be the wrong
 * one.
 */
import { optionError } from '../core/errors.ts';
import { isFullTopicName } from '../publish/topic-name.ts';

/** The sources of the project for a short topic ID. */
export type ProjectSources = Readonly<{
  projectId?: string | undefined;
  store: Readonly<{ project?(): string | undefined }>;
}>;

/**
 * Returns the full name. Throws ConfigError `INVALID_OPTION` for an invalid name, or a short ID whose project is
 * unknown.
 */
export function resolveTopicOption(
  path: string,
  topic: string,
  { projectId, store }: ProjectSources,
): string {
  const project = projectId ?? store.project?.();
  const fullName = toFullTopicName(topic, project);
  if (fullName !== undefined) return fullName;
  const expectedText =
    project === undefined
      ? 'projects/PROJECT/topics/ID, or a topic ID together with the projectId option, because the store has no project ID yet'
      : 'a topic ID or projects/PROJECT/topics/ID';
  throw optionError(path, topic, expectedText);
}

/** Returns the full name, or undefined for an invalid name or a short ID without a project. */
export function toFullTopicName(topic: string, project: string | undefined): string | undefined {
  const fullName =
    topic.includes('/') || project === undefined ? topic : `projects/${project}/topics/${topic}`;
  return isFullTopicName(fullName) ? fullName : undefined;
}
