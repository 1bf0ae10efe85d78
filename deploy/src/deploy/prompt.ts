import { createInterface } from 'node:readline';

/** Reads one line from standard input. Returns an empty string after Ctrl-C or at the end of the input. */
export async function promptLine(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout, prompt: question });
  terminal.prompt();
  const input = await new Promise<string | undefined>((resolve) => {
    terminal.once('line', resolve).once('close', () => resolve(undefined));
  });
  terminal.close();
  // Ends the prompt's line, unless the terminal already did so by echoing the user's Enter key.
  if (!process.stdin.isTTY || input === undefined) process.stdout.write('\n');
  return input?.trim() ?? '';
}
