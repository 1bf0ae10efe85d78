/**
 * Projects for tests whose functions have no reader, because the tests are about something else. If `deploy` refuses
 * such a function, they repeat the command with the `--accept topics/NAME` that it prints. Desk is deployed only if the
 * config file has the key `desk`.
 */
import type { UserProject } from './user-project.ts';
import {
  openPartlyRealProject as strictPartlyRealProject,
  userProject as strictProject,
  withFakeGcloud as strictFakeGcloud,
} from './without-desk.ts';

const acceptUnreadOutputs = (project: UserProject): UserProject => ({
  ...project,
  async deploy(config, options, variables) {
    const result = await project.deploy(config, options, variables);
    const topics = result.output.match(/(?<=--accept )topics\/\S+/g) ?? [];
    if (result.code === 0 || topics.length === 0) return result;
    return project.deploy(config, { ...options, accept: [...(options.accept ?? []), ...topics] }, variables);
  },
});

export const userProject: typeof strictProject = async (...args) =>
  acceptUnreadOutputs(await strictProject(...args));

export const withFakeGcloud: typeof strictFakeGcloud = async (...args) => {
  const [project, ...rest] = await strictFakeGcloud(...args);
  return [acceptUnreadOutputs(project), ...rest];
};

export const openPartlyRealProject: typeof strictPartlyRealProject = async (...args) => {
  const { project, ...rest } = await strictPartlyRealProject(...args);
  return { ...rest, project: acceptUnreadOutputs(project) };
};
