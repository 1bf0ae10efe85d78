import { sagaRules } from '../contracts/sagas/rules.ts';
import { memoryGround } from '../fixtures/saga-stores.ts';

sagaRules('in memory', async () => memoryGround());
