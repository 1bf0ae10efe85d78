/** Writes and reads the files in `releases/ac5f078a/stored`. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type Backend, type Dump, type InTransit, startRun, textOf } from './scenario.ts';

const ROOT = new URL('../../../../releases/ac5f078a/stored/', import.meta.url);

/** Each folder's `index.json` has one entry per scenario. Message data is UTF-8, and task bodies are base64. */
type Entry = Readonly<{
  recordedAt: string;
  messages: readonly Readonly<{ topic: string; data: string; attributes: Record<string, string> }>[];
  tasks: readonly Readonly<{ name: string; scheduleTimeMs: number; body: string }>[];
}>;

export const readRecording = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8');

/** Puts each field on its own line, so that recordings can be compared. An object with one field stays on one line. */
function indentJson(text: string): string {
  return JSON.stringify(JSON.parse(text), null, 2).replaceAll(/\{\n +(".*)\n +\}/g, '{ $1 }');
}

export function writeRecording(path: string, text: string): void {
  const file = new URL(path, ROOT);
  mkdirSync(new URL('.', file), { recursive: true });
  writeFileSync(file, `${path.endsWith('.json') ? indentJson(text) : text.trimEnd()}\n`);
}

export async function recordScenarios<Stores>(backend: Backend<Stores>): Promise<void> {
  const index: Record<string, Entry> = {};
  for (const scenario of backend.scenarios) {
    const database = await backend.open();
    const run = startRun(database.clock);
    try {
      await scenario.write(database.stores, run);
      writeRecording(`${backend.name}/${scenario.name}.${backend.extension}`, await database.dump());
      index[scenario.name] = {
        recordedAt: new Date(database.clock.now()).toISOString(),
        messages: run.publisher.published.map((sent) => ({ ...sent, data: textOf(sent) })),
        tasks: run.queue.created.map((task) => ({
          ...task,
          body: Buffer.from(task.body).toString('base64'),
        })),
      };
    } finally {
      await run.finish();
      await database.close();
    }
  }
  writeRecording(`${backend.name}/index.json`, JSON.stringify(index));
}

export function readScenario<Stores>(backend: Backend<Stores>, name: string): Dump & InTransit {
  const entry = (JSON.parse(readRecording(`${backend.name}/index.json`)) as Record<string, Entry>)[name];
  if (entry === undefined) throw new Error(`${backend.name}/${name} has not been recorded. Run record.ts.`);
  return {
    text: readRecording(`${backend.name}/${name}.${backend.extension}`),
    atMs: Date.parse(entry.recordedAt),
    messages: entry.messages.map((sent) => ({ ...sent, data: Buffer.from(sent.data) })),
    tasks: entry.tasks.map((task) => ({ ...task, body: Buffer.from(task.body, 'base64') })),
  };
}
