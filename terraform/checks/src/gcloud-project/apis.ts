import { PROJECT } from '../google/projects.ts';

export { failure } from '../google/call.ts';
export type { Resources } from '../google/cloud.ts';

export const APP_ACCOUNT = `${PROJECT}@appspot.gserviceaccount.com`;
export const STAGING_BUCKET = `staging.${PROJECT}.appspot.com`;
