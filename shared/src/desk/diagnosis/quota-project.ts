/**
 * Chooses the quota project of Desk's reads. Some APIs must be enabled in that project, and a login names whichever
 * project was active in gcloud: https://cloud.google.com/docs/quotas/quota-project
 */
import { unlessAborted } from '../../async/time-limit.ts';
import { storeUnavailable } from '../../core/errors.ts';
import { LOGIN_ADVICE } from '../../core/faults.ts';
import { propertyOf } from '../../core/format-value.ts';
import { reasonsOf, type SendRequest } from './rest-request.ts';

const QUOTA_PROJECT_HEADER = 'x-goog-user-project';

/** The token service rejects an expired login with status 400. Its error holds the request, so it is not the cause. */
function adviseLogin(error: unknown): never {
  if (propertyOf(error, 'status') !== 400) throw error;
  throw storeUnavailable(`Google rejected the credentials (${(error as Error).message}); ${LOGIN_ADVICE}.`);
}

/**
 * Sends a request with the caller's credentials, and with `project` in place of their quota project. Naming a project
 * requires `serviceusage.services.use` on it, which viewers may lack, so a 403 is retried with the credentials' own
 * choice. Credentials that name no project, such as Desk's service account, try the two in the opposite order.
 */
export function sendWithQuotaProject(
  project: string,
  getHeaders: (url: string) => Promise<Headers>,
  fetchUrl: (url: string, request: RequestInit) => Promise<Response>,
): SendRequest {
  return async (url, request) => {
    const credentialHeaders = new Headers(
      await unlessAborted(request.signal, () => getHeaders(url).catch(adviseLogin)),
    );
    if (request.body !== undefined) credentialHeaders.set('content-type', 'application/json');
    const projectHeaders = new Headers(credentialHeaders);
    projectHeaders.set(QUOTA_PROJECT_HEADER, project);
    const sendWithHeaders = (headers: Headers): Promise<Response> => fetchUrl(url, { ...request, headers });

    const shouldTryProjectFirst = credentialHeaders.has(QUOTA_PROJECT_HEADER);
    const firstResponse = await sendWithHeaders(shouldTryProjectFirst ? projectHeaders : credentialHeaders);
    if (firstResponse.status !== 403 || credentialHeaders.get(QUOTA_PROJECT_HEADER) === project)
      return firstResponse;
    const secondResponse = await sendWithHeaders(shouldTryProjectFirst ? credentialHeaders : projectHeaders);
    if (secondResponse.status !== 403) return secondResponse;
    // Both were denied. The error about the deployment's project is more useful, unless the caller may not name it.
    const [projectResponse, credentialResponse] = shouldTryProjectFirst
      ? [firstResponse, secondResponse]
      : [secondResponse, firstResponse];
    const body: unknown = await projectResponse
      .clone()
      .json()
      .catch(() => ({}));
    return reasonsOf(propertyOf(body, 'error')).includes('USER_PROJECT_DENIED')
      ? credentialResponse
      : projectResponse;
  };
}
