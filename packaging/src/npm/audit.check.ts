import { test } from 'node:test';
import { ROOT, run } from '../projects/project.ts';

test('no deployed dependency has a known vulnerability of high severity', async (t) => {
  try {
    await run(ROOT, 'npm', ['audit', '--omit=dev', '--audit-level=high']);
  } catch (error) {
    // npm has no error code for a registry mirror without the audit endpoint.
    if (!String(error).includes('audit endpoint returned an error')) throw error;
    t.skip('the registry serves no advisories');
  }
});
