/** The environment variables that send all traffic of gcloud, Terraform and Google's provider to the fake APIs. */
import { utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { APIS } from './apis.ts';
import { PROJECT } from './projects.ts';

/** The path of each API, by the name that the provider uses in GOOGLE_NAME_CUSTOM_ENDPOINT. */
const PROVIDER_ENDPOINTS = {
  APP_ENGINE: 'appengine/v1',
  ARTIFACT_REGISTRY: 'artifactregistry/v1',
  CLOUD_BILLING: 'cloudbilling/v1',
  CLOUD_BUILD: 'cloudbuild/v1',
  CLOUD_RUN: 'run',
  CLOUD_RUN_V2: 'run/v2',
  CLOUD_SCHEDULER: 'cloudscheduler/v1',
  CLOUD_TASKS: 'cloudtasks/v2',
  CLOUDFUNCTIONS2: 'cloudfunctions/v2',
  COMPUTE: 'compute/v1',
  EVENTARC: 'eventarc/v1',
  FIRESTORE: 'firestore/v1',
  IAM: 'iam/v1',
  IAM_BETA: 'iam/v1',
  IAP: 'iap/v1',
  LOGGING: 'logging/v2',
  MONITORING: 'monitoring',
  PUBSUB: 'pubsub/v1',
  REDIS: 'redis/v1',
  RESOURCE_MANAGER: 'cloudresourcemanager/v1',
  SECRET_MANAGER: 'secretmanager/v1',
  SERVICE_NETWORKING: 'servicenetworking/v1',
  SERVICE_USAGE: 'serviceusage/v1',
  SQL: 'sqladmin/sql/v1beta4',
  STORAGE: 'storage/v1',
};

type Environment = Readonly<Record<string, string>>;

const all = (names: string, value: string): Environment =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]));

/**
 * Returns the environment variables for fake APIs that listen on `port`. `home` is an empty folder for the settings of
 * gcloud and Terraform.
 */
export async function createEnvironment(port: number, home: string): Promise<Environment> {
  const address = `127.0.0.1:${port}`;
  return {
    ...all('http_proxy https_proxy HTTP_PROXY HTTPS_PROXY grpc_proxy', `http://${address}`),
    ...all('GCE_METADATA_ROOT GCE_METADATA_HOST GCE_METADATA_IP', address),
    METADATA_SERVER_DETECTION: 'none',
    HOME: home,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(home, 'compile-cache'),
    ...(await forGcloud(port, home)),
    ...(await forTerraform(address, home)),
  };
}

async function forGcloud(port: number, home: string): Promise<Environment> {
  // Cache a "not on Compute Engine" result, dated tomorrow so that it stays fresh. Without it, some gcloud commands
  // probe the metadata server even though check_gce_metadata is off.
  const tomorrow = new Date(Date.now() + 86_400_000);
  await writeFile(join(home, 'gce'), 'False');
  await utimes(join(home, 'gce'), tomorrow, tomorrow);
  return {
    // Put the API's name in the host name, because gcloud ignores the path of some endpoints. The HTTP proxy resolves
    // these host names.
    ...Object.fromEntries(
      Object.keys(APIS).map((api) => [
        `CLOUDSDK_API_ENDPOINT_OVERRIDES_${api.toUpperCase()}`,
        `http://${api}.localhost:${port}/${api === 'storage' ? 'storage/v1/' : ''}`,
      ]),
    ),
    CLOUDSDK_CONFIG: home,
    CLOUDSDK_AUTH_ACCESS_TOKEN: 'made-up-token',
    CLOUDSDK_CORE_PROJECT: PROJECT,
    CLOUDSDK_CORE_CHECK_GCE_METADATA: 'false',
    CLOUDSDK_CORE_DISABLE_USAGE_REPORTING: 'true',
    CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
    CLOUDSDK_SURVEY_DISABLE_PROMPTS: 'true',
  };
}

async function forTerraform(address: string, home: string): Promise<Environment> {
  const mirror = process.env['TERRAFORM_PLUGINS'];
  const settings = join(home, 'terraformrc');
  const installation = `provider_installation {\n  filesystem_mirror {\n    path = ${JSON.stringify(mirror)}\n  }\n}\n`;
  await writeFile(settings, mirror ? installation : '');
  return {
    ...Object.fromEntries(
      Object.entries(PROVIDER_ENDPOINTS).map(([name, path]) => [
        `GOOGLE_${name}_CUSTOM_ENDPOINT`,
        `http://${address}/${path}/`,
      ]),
    ),
    GOOGLE_OAUTH_ACCESS_TOKEN: 'made-up-token',
    TF_CLI_CONFIG_FILE: settings,
    CHECKPOINT_DISABLE: '1',
    // Terraform runs are short, so Go can collect garbage less often, which saves CPU time.
    GOGC: '800',
    GOMEMLIMIT: '2GiB',
    // By default, the provider writes trace logs that Terraform discards, and each start creates a TLS key for its socket.
    ...all('TF_LOG_SDK TF_LOG_SDK_PROTO TF_LOG_SDK_MUX TF_LOG_SDK_HELPER_SCHEMA TF_LOG_SDK_FRAMEWORK', 'off'),
    TF_DISABLE_PLUGIN_TLS: '1',
  };
}
