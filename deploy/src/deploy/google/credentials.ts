/** Finds the credentials that Terraform's Google provider and gcloud will use. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type AuthClient, type gaxios, GoogleAuth, Impersonated, OAuth2Client } from 'google-auth-library';

const firstEnvValue = (...names: readonly string[]): string | undefined =>
  names.map((name) => process.env[name]).find((value) => value !== undefined && value !== '');

const defaultGcloudFolder = (): string =>
  process.platform === 'win32'
    ? join(process.env['APPDATA'] ?? '', 'gcloud')
    : join(homedir(), '.config/gcloud');

export const hasGcloudCredentials = (): boolean =>
  firstEnvValue(
    'CLOUDSDK_AUTH_ACCESS_TOKEN',
    'CLOUDSDK_AUTH_ACCESS_TOKEN_FILE',
    'CLOUDSDK_AUTH_CREDENTIAL_FILE_OVERRIDE',
  ) !== undefined ||
  // gcloud creates this folder at the first login.
  existsSync(join(firstEnvValue('CLOUDSDK_CONFIG') ?? defaultGcloudFolder(), 'legacy_credentials'));

/** The file with the application default credentials, which Google's clients and the doctor use. */
export function findDefaultCredentials(): string | undefined {
  const loginFile = join(defaultGcloudFolder(), 'application_default_credentials.json');
  return firstEnvValue('GOOGLE_APPLICATION_CREDENTIALS') ?? (existsSync(loginFile) ? loginFile : undefined);
}

export const TERRAFORM_LOGIN_HINT =
  'Run `gcloud auth application-default login`, or set GOOGLE_APPLICATION_CREDENTIALS. In Cloud Shell or Cloud Build, run `export GOOGLE_OAUTH_ACCESS_TOKEN=$(gcloud auth print-access-token)`.';

export const findImpersonatedAccount = (): string | undefined =>
  firstEnvValue('GOOGLE_IMPERSONATE_SERVICE_ACCOUNT');

const SCOPES = ['https://www.googleapis.com/auth/cloud-platform'];
const CLIENT_OPTIONS = { transporterOptions: { timeout: 30_000 } };

/** Without a project ID, the library would search for one with gcloud and on the metadata server. */
const createAuth = (): GoogleAuth =>
  new GoogleAuth({ projectId: 'unused', scopes: SCOPES, clientOptions: { ...CLIENT_OPTIONS } });

/** An expired login counts as none, because its file remains while the user deploys with gcloud's login or a token. */
export async function hasDefaultCredentials(): Promise<boolean> {
  if (findDefaultCredentials() === undefined) return false;
  const client = await createAuth()
    .getClient()
    .catch(() => undefined);
  // CLOUDSDK_CONFIG can hide the login from Google's clients. The doctor must still report a wrong file name.
  if (client === undefined) return firstEnvValue('GOOGLE_APPLICATION_CREDENTIALS') !== undefined;
  try {
    await client.getAccessToken();
    return true;
  } catch (error) {
    // An outage of the token service must not skip the checks of the stores.
    const { response } = error as gaxios.GaxiosError<{ error?: unknown } | undefined>;
    return response?.data?.error !== 'invalid_grant';
  }
}

/** Returns a function that gets a fresh access token, or undefined if Terraform has no credentials. */
export function findTerraformCredentials(): (() => Promise<string>) | undefined {
  const createClient = findSourceCredentials();
  if (createClient === undefined) return undefined;
  let client: Promise<AuthClient> | undefined;
  let pendingToken: Promise<string> | undefined;
  const getToken = async (): Promise<string> => {
    try {
      client ??= createClient().then(impersonateIfAsked);
      return (await (await client).getAccessToken()).token ?? '';
    } catch (cause) {
      const problem = (cause as Error).message;
      throw new Error(`Cannot use your Google credentials: ${problem}\n${TERRAFORM_LOGIN_HINT}`, { cause });
    }
  };
  // An impersonated client would request a token for each concurrent call.
  return async () => (pendingToken ??= getToken().finally(() => (pendingToken = undefined)));
}

function findSourceCredentials(): (() => Promise<AuthClient>) | undefined {
  const token = firstEnvValue('GOOGLE_OAUTH_ACCESS_TOKEN');
  if (token !== undefined)
    return async () => new OAuth2Client({ ...CLIENT_OPTIONS, credentials: { access_token: token } });
  const key =
    firstEnvValue('GOOGLE_CREDENTIALS', 'GOOGLE_CLOUD_KEYFILE_JSON', 'GCLOUD_KEYFILE_JSON') ??
    findDefaultCredentials();
  if (key === undefined) return undefined;
  return async () => {
    const isInline = key.trimStart().startsWith('{');
    const content = parseKey(isInline ? key : readFileSync(key, 'utf8'));
    const auth = createAuth();
    // The options `keyFile` and `credentials` print a deprecation warning. Federated and impersonated credentials
    // print another warning, unless the library finds them itself.
    if (isInline || !isLibraryDefault(key)) auth.jsonContent = { ...content };
    return auth.getClient();
  };
}

/** Whether Google's library is sure to use this file unchanged. Unlike Terraform, it prefers CLOUDSDK_CONFIG and needs HOME. */
function isLibraryDefault(file: string): boolean {
  // The library would add that quota project, and a pipe can be read only once.
  if (firstEnvValue('GOOGLE_CLOUD_QUOTA_PROJECT') !== undefined || !statSync(file).isFile()) return false;
  const mayReadOtherLogin =
    firstEnvValue('CLOUDSDK_CONFIG', 'google_application_credentials') !== undefined ||
    firstEnvValue(process.platform === 'win32' ? 'APPDATA' : 'HOME') === undefined;
  return (
    file === (mayReadOtherLogin ? firstEnvValue('GOOGLE_APPLICATION_CREDENTIALS') : findDefaultCredentials())
  );
}

function impersonateIfAsked(sourceClient: AuthClient): AuthClient {
  const targetPrincipal = findImpersonatedAccount();
  if (targetPrincipal === undefined) return sourceClient;
  const endpoint = firstEnvValue('GOOGLE_IAM_CREDENTIALS_CUSTOM_ENDPOINT')?.replace(/\/v1\/$/, '');
  return new Impersonated({
    sourceClient,
    targetPrincipal,
    targetScopes: SCOPES,
    ...(endpoint && { endpoint }),
  });
}

function parseKey(key: string): object {
  try {
    return JSON.parse(key) as object;
  } catch {
    // Discards the JSON parser's error, because its message would reveal part of the secret key.
    throw new Error('the key is not valid JSON');
  }
}
