/** The files under terraform/, deploy/ and docs/ that `npm run generate` writes. */
import { scriptModel } from './bash.ts';
import { changesPage } from './changes-page.ts';
import { guaranteeVariablesFile, policyVariablesFile } from './defaults.ts';
import {
  configModule,
  deskModule,
  firestoreModule,
  guaranteeModule,
  policyModule,
  rulesModule,
  stackModule,
} from './terraform.ts';

/** Returns the text of each file by its path in the repository. */
export const generatedFiles = (): Readonly<Record<string, string>> => ({
  'deploy/gcloud/model.bash': scriptModel(),
  'docs/reference/config-changes.md': changesPage(),
  'terraform/modules/config/model.tf': configModule(),
  'terraform/modules/desk/model.tf': deskModule(),
  'terraform/modules/guarantee/model.tf': guaranteeModule(),
  'terraform/modules/guarantee/variables.tf': guaranteeVariablesFile(),
  'terraform/modules/policy/model.tf': policyModule(),
  'terraform/modules/policy/variables.tf': policyVariablesFile(),
  'terraform/modules/policy/rules/model.tf': rulesModule(),
  'terraform/modules/stack/model.tf': stackModule(),
  'terraform/modules/store-firestore/model.tf': firestoreModule(),
});
