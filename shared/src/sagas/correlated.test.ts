import { memoryGround } from '../fixtures/saga-stores.ts';
import { choreographyContract } from '../contracts/sagas/choreography.ts';

choreographyContract('in memory', async () => memoryGround());
