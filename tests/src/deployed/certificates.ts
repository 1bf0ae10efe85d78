/** Creates certificates with openssl, as the files `NAME.pem` and `NAME.key`. */
import { execFile, spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const needsOpenssl: Readonly<{ skip: string | false }> = {
  skip: spawnSync('openssl', ['version']).status !== 0 && 'needs openssl',
};

const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
const run = promisify(execFile);

const openssl = async (folder: string, ...args: readonly string[]): Promise<void> =>
  void (await run('openssl', args, { cwd: folder }));

export async function authority(folder: string, name: string): Promise<string> {
  const key = [...NEW_KEY, '-keyout', `${name}.key`];
  await openssl(folder, 'req', '-x509', ...key, '-out', `${name}.pem`, '-days', '2', '-subj', `/CN=${name}`);
  return readFile(join(folder, `${name}.pem`), 'utf8');
}

/**
 * Creates a certificate signed by the CA `by`. `subject` is its common name, and `names` are its subject alternative
 * names.
 */
export async function certificate(
  folder: string,
  by: string,
  name: string,
  subject: string,
  names: string,
): Promise<void> {
  const request = ['req', ...NEW_KEY, '-keyout', `${name}.key`, '-out', `${name}.csr`];
  await openssl(folder, ...request, '-subj', `/CN=${subject}`);
  await writeFile(join(folder, `${name}.ext`), `subjectAltName=${names}\n`);
  const signer = ['-CA', `${by}.pem`, '-CAkey', `${by}.key`, '-CAcreateserial'];
  const signed = ['x509', '-req', '-in', `${name}.csr`, ...signer, '-days', '2', '-out', `${name}.pem`];
  await openssl(folder, ...signed, '-extfile', `${name}.ext`);
}
