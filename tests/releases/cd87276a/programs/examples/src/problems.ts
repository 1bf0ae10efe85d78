/** For tests: what a program wrote to standard error, without the line that each receiver writes at its start. */
export const problemsIn = (stderr: string): string => stderr.replaceAll(/^.*"receiver_started".*\n/gm, '');
