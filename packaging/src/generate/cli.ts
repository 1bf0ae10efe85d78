/** `npm run generate`: writes the JSON Schema of the config file. */
import { writeFileSync } from 'node:fs';
import { SCHEMA_FILE, schemaText } from './schema.ts';

writeFileSync(SCHEMA_FILE, schemaText());
