/** The files under terraform/ and deploy/ that `npm run generate` writes. */
import { scriptModel } from './bash.ts';
import { configModule, guaranteeModule, rulesModule } from './terraform.ts';

/** Returns the text of each file by its path in the repository. */
export const generatedFiles = (): Readonly<Record<string, string>> => ({
  'deploy/model.bash': scriptModel(),
  'terraform/modules/config/model.tf': configModule(),
  'terraform/modules/guarantee/model.tf': guaranteeModule(),
  'terraform/modules/policy/rules/model.tf': rulesModule(),
});
