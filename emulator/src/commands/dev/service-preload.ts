/**
 * Preloaded in every Node process of a service under `dev`. It appends each of the user's modules to the file
 * LOCAL_STACK_MODULES, so that `dev` knows which saves need a restart. With `node --watch`, `dev` would learn of a
 * restart too late to hold the deliveries.
 */
import { appendFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { stamped } from './file-changes.ts';

const listFile = process.env['LOCAL_STACK_MODULES'];
const reportedUrls = new Set<string>();

/** Only a process that loads the user's code opens the port. With `--inspect`, a launcher such as tsx would take it. */
function openDebugger(): void {
  const port = process.env['LOCAL_STACK_INSPECT_PORT'];
  if (!port || !isMainThread || /^(?:p?np[mx]|yarn)\b/.test(basename(process.argv[1] ?? ''))) return;
  const inspector = process.getBuiltinModule('node:inspector');
  if (inspector.url() === undefined) inspector.open(Number(port), '127.0.0.1');
}

function report(url: string | undefined): void {
  if (!url?.startsWith('file:') || url.includes('/node_modules/') || reportedUrls.has(url)) return;
  reportedUrls.add(url);
  if (reportedUrls.size === 1) openDebugger();
  try {
    appendFileSync(listFile ?? '', `${JSON.stringify(stamped(fileURLToPath(url)))}\n`);
  } catch {
    // The program must keep running if the work folder was deleted.
  }
}

// The command may start an older Node, which has no hooks.
if ('registerHooks' in nodeModule)
  nodeModule.registerHooks({
    resolve(specifier, context, next) {
      try {
        const result = next(specifier, context);
        report(result.url);
        return result;
      } catch (error) {
        // Creating the missing module fixes the program.
        if (specifier.startsWith('.')) report(URL.parse(specifier, context.parentURL)?.href);
        throw error;
      }
    },
  });
