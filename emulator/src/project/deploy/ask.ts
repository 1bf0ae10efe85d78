import { createInterface } from 'node:readline';

/** Reads one line from standard input. Returns an empty string after Ctrl-C or at the end of the input. */
export async function ask(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout, prompt: question });
  terminal.prompt();
  const answer = await new Promise<string>((resolve) => {
    terminal.once('line', resolve).once('close', () => resolve(''));
  });
  terminal.close();
  // A terminal echoes the user's line break, and a pipe does not.
  if (!process.stdin.isTTY) process.stdout.write('\n');
  return answer.trim();
}
