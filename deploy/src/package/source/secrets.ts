/** Recognizes the secrets that must not reach an archive, because everyone who can pull the image could read them. */
import { posix } from 'node:path';

const SECRET_NAMES = [
  /^\.env|\.env$/i,
  /\.tfstate|\.tfvars(\.json)?$|^\.terraform$/i,
  /\.(pem|key|p12|pfx|jks|ppk)$/i,
  /^(\.ssh|\.netrc|\.git-credentials|\.pgpass)$/,
];

/** A program may need such a file, so only an untracked one counts as a secret. */
const POSSIBLE_SECRET_NAME =
  /^(env(\.\w+)?\.ya?ml|(credentials|client_secret.*)\.json|\.(secrets?|dev\.vars)(\.\w+)?)$/;

const SECRET_CONTENTS = [
  // Includes a service account's JSON key.
  /-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----[^]{0,200}?[A-Za-z0-9+/]{60}/,
  // Google's other credential files.
  /^\s*\{[^]*"type"\s*:\s*"(authorized_user|external_account|impersonated_service_account)"/,
  // A Terraform state or plan under any name, as JSON or as the zip that `terraform plan -out` writes.
  /^\s*\{[^]{0,100}"terraform_version"\s*:/,
  /^PK[^]{28}tfplan/,
];

const NPM_TOKEN = /\bnpm_[A-Za-z0-9]{36}\b/;

const SETTINGS_FILE = /^\.?(npmrc|yarnrc)/;
/** A value that starts with `$` names an environment variable. */
const LOGIN_SETTING = /(_authToken|_auth|_password|npmAuthToken|npmAuthIdent)["']?[ \t=:]+["']?[^\s"'$=:]/;

const DEPENDENCY_FILE =
  /^(package(-lock)?\.json|npm-shrinkwrap\.json|yarn\.lock|pnpm-(lock|workspace)\.yaml|bun\.lock)$/;
/** A password, a token in place of the user name, or a token in the query. */
const URL_WITH_LOGIN =
  /https?:\/\/([^\s/"@:]*:[^\s/"@$][^\s/"@]*@|[\w-]{20,}@|[^\s"?]*\?([^\s"]*&)?\w*token=[^\s"$])/i;

const asText = (content: Uint8Array): string =>
  Buffer.from(content.buffer, content.byteOffset, content.length).toString('latin1');

/** `name` is the name of one file or folder. */
export const isSecretName = (name: string): boolean => SECRET_NAMES.some((pattern) => pattern.test(name));

export const isPossibleSecretName = (name: string): boolean => POSSIBLE_SECRET_NAME.test(name);

export function isSecretContent(content: Uint8Array): boolean {
  const text = asText(content);
  return SECRET_CONTENTS.some((pattern) => pattern.test(text));
}

/**
 * Throws if a file holds the login of a package registry. Leaving such a file out would change what the build installs.
 * The error never contains the token.
 */
export function rejectToken(path: string, content: Uint8Array): void {
  const name = posix.basename(path);
  const patterns = [
    NPM_TOKEN,
    ...(SETTINGS_FILE.test(name) ? [LOGIN_SETTING, URL_WITH_LOGIN] : []),
    ...(DEPENDENCY_FILE.test(name) ? [URL_WITH_LOGIN] : []),
  ];
  const text = asText(content);
  const index = patterns.map((pattern) => text.search(pattern)).find((each) => each >= 0);
  if (index === undefined) return;
  const line = text.slice(0, index).split('\n').length;
  throw new Error(
    `${path}:${line} holds a token or a password, which would be copied into the image. Move it to ~/.npmrc. The build has no login for private packages, so install them from tarballs in the project, or set \`image\`.`,
  );
}
