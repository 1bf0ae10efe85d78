/** A test helper that removes each receiver's startup line from a program's standard error. */
export const problemsIn = (stderr: string): string => stderr.replaceAll(/^.*"receiver_started".*\n/gm, '');
