/** `init`: writes the files of a first project. */
// oxlint-disable-next-line no-restricted-imports -- this command exists to write files
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, sep } from 'node:path';
import { CommandError, type CommandOutput } from './usage.ts';

const CONFIG_FILE_NAME = 'pubsub-guarantees.yaml';
const SCHEMA_FILE_NAME = 'pubsub-guarantees.schema.json';

const configTemplate = (
  subscriberFile: string,
): string => `# project: my-project # "deploy" needs a project and a region
# region: europe-west1
# republisher: { createApp: true, service: republisher } # if the project has no App Engine app; permanent
subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  worker: { command: node ${subscriberFile}, subscribers: [billing] }
`;

const SUBSCRIBER_TEMPLATE = `import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();

app.subscribe('billing', async (message) => {
  // Return to acknowledge the message, or throw to retry it.
  console.log(\`billing got: \${message.text()}\`);
});
`;

export function runInit(folder: string): CommandOutput {
  // Node runs .mts and .mjs files as ES modules whatever the project's package.json says.
  const subscriberFile = process.features.typescript ? 'subscriber.mts' : 'subscriber.mjs';
  const files = {
    [CONFIG_FILE_NAME]: `# yaml-language-server: $schema=${findSchema(folder)}\n${configTemplate(subscriberFile)}`,
    [subscriberFile]: SUBSCRIBER_TEMPLATE,
    // The Terraform state and `.env` can hold passwords.
    '.gitignore': 'node_modules/\n.env\n*.tfstate*\n',
  };
  const keptFiles = Object.entries(files)
    .filter(([name, text]) => !createFile(join(folder, name), text))
    .map(([name]) => name);
  const reportLines = Object.keys(files).map((name) =>
    keptFiles.includes(name) ? `Kept ${name}, which already exists` : `Created ${name}`,
  );
  // A config file that was kept may have no service that starts the subscriber.
  const command = keptFiles.includes(CONFIG_FILE_NAME) ? ` -- node ${subscriberFile}` : '';
  const lines = [
    ...reportLines,
    '',
    'Start the emulators and the subscriber:',
    `  npx pubsub-guarantees dev${command}`,
    'Then publish from a second terminal:',
    '  npx pubsub-guarantees publish orders hello --dedup-id order-1',
  ];
  return { object: {}, lines };
}

/** Returns false if the file exists. */
function createFile(path: string, text: string): boolean {
  try {
    writeFileSync(path, text, { flag: 'wx' });
    return true;
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === 'EEXIST') return false;
    throw new CommandError(`Cannot write ${path} (${code}). Run "init" in a folder that you can write to.`, {
      cause,
    });
  }
}

/** Avoids the package's real path, which contains its version under pnpm. A git install has the emulator inside. */
function findSchema(folder: string): string {
  const packageFolders = ['pubsub-guarantees-emulator', 'pubsub-guarantees/emulator'];
  const schemaPath = (createRequire(join(folder, 'package.json')).resolve.paths('pubsub-guarantees') ?? [])
    .flatMap((modulesFolder) =>
      packageFolders.map((packageFolder) => join(modulesFolder, packageFolder, SCHEMA_FILE_NAME)),
    )
    .find((path) => existsSync(path));
  if (schemaPath === undefined) return `./node_modules/${packageFolders[0]}/${SCHEMA_FILE_NAME}`;
  return relative(folder, schemaPath)
    .replaceAll(sep, '/')
    .replace(/^(?!\.)/, './');
}
