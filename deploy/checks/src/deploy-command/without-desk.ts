/** Projects for tests that are about something else than Desk, whose worker would slow each deployment. */
import { withFakeGcloud as defaultFakeGcloud } from '../gcloud-project/user-project.ts';
import { openPartlyRealProject as defaultPartlyRealProject } from './partly-real-project.ts';
import { type UserProject, userProject as defaultProject } from './user-project.ts';

/** Adds `desk` to a config file that lacks the key. It comes last, so that the line numbers stay. JSON is unchanged. */
export const withDeskKey = (config: string, desk: boolean): string =>
  /^desk:/m.test(config) || /^\s*(\{|$)/.test(config) ? config : `${config}\ndesk: ${desk}\n`;

const omitDesk = (project: UserProject): UserProject => ({
  ...project,
  deploy: async (config, ...rest) => project.deploy(withDeskKey(config, false), ...rest),
});

export const userProject: typeof defaultProject = async (...args) => omitDesk(await defaultProject(...args));

export const withFakeGcloud: typeof defaultFakeGcloud = async (...args) => {
  const [project, ...rest] = await defaultFakeGcloud(...args);
  return [omitDesk(project), ...rest];
};

export const openPartlyRealProject: typeof defaultPartlyRealProject = async (...args) => {
  const { project, ...rest } = await defaultPartlyRealProject(...args);
  return { ...rest, project: omitDesk(project) };
};
