/** Runs the Python publisher on Google's Firestore emulator, whose locks abort far more commits than ours. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findOfficial, startOfficialFirestore } from 'pubsub-guarantees-emulator/official';
import { testBusyProcesses } from './publisher-call-tests.ts';

const PYTHON = join(import.meta.dirname, '../../../node_modules/.cache/pubsub-guarantees/python/bin/python');
const found = findOfficial({ services: ['firestore'] });
const skip = found.ok
  ? !existsSync(PYTHON) && 'needs python3 with venv, and npm test -- --job google-emulators'
  : found.missing;

testBusyProcesses(
  "python on Google's emulator",
  [PYTHON, join(import.meta.dirname, 'drivers/driver.py')],
  { skip },
  startOfficialFirestore,
);
