/**
 * Finds `java` in JAVA_HOME or on the PATH. It checks the version first, because an old Java fails with an obscure
 * class file error.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

export type Java = Readonly<{ command: string; version: number }>;

/** The oldest Java that runs both jars. Firestore 1.19.9 has version 55 class files, which need Java 11. */
const MIN_JAVA_VERSION = 11;

/** Returns a one-line error message if no suitable Java is found. */
export function findJava(env: NodeJS.ProcessEnv): Java | string {
  const javaHome = env['JAVA_HOME'];
  const javaInHome =
    javaHome === undefined || javaHome === '' ? undefined : join(javaHome, 'bin', executableName('java'));
  if (javaInHome !== undefined && !existsSync(javaInHome)) return `JAVA_HOME has no bin/java: ${javaHome}`;
  const command = javaInHome ?? 'java';
  const { error, stderr } = spawnSync(command, ['-version'], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: 30_000,
  });
  if (error !== undefined) {
    return javaInHome === undefined
      ? `Java is not on the PATH. Install Java ${MIN_JAVA_VERSION} or later.`
      : `${command} cannot be run: ${error.message}`;
  }
  // The version looks like "17.0.15", or like "1.8.0_402" up to Java 8.
  const version = Number(/ version "(?:1\.)?(\d+)/.exec(stderr)?.[1]);
  if (Number.isNaN(version)) return `${command} -version did not print a version: ${firstLine(stderr)}`;
  if (version < MIN_JAVA_VERSION) {
    return `${command} is Java ${version}, but Google's emulators need Java ${MIN_JAVA_VERSION} or later.`;
  }
  return { command, version };
}

/** Returns a command's file name, which needs the .exe extension on Windows. */
function executableName(name: string): string {
  return process.platform === 'win32' ? `${name}.exe` : name;
}

const firstLine = (text: string): string => text.trim().split('\n')[0] || 'no output';
