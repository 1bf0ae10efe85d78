/**
 * Preloaded into the programs of release 65754f7, whose tests expect an empty standard error. Since ac5f078a a
 * receiver logs one line there when it starts. This module drops that line and no other.
 */
const write = process.stderr.write.bind(process.stderr);

process.stderr.write = ((...args: Parameters<typeof write>): boolean =>
  String(args[0]).includes('"event":"receiver_started"') || write(...args)) as typeof write;
