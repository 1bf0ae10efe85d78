import { sagaRules } from '../contracts/sagas/rules.ts';
import { memoryGround } from '../fixtures/saga-ground.ts';

sagaRules('in memory', async () => memoryGround());
