/** Returns the parsed arguments of the npm script `script`, or exits with a one-line error. */
export function orUsageError<Result>(script: string, parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    const [problem] = (error as Error).message.split(/\.\s/);
    process.stderr.write(`error: ${problem}. See "npm run ${script} -- --help".\n`);
    return process.exit(2);
  }
}
