import { memoryGround } from '../fixtures/saga-ground.ts';
import { choreographyContract } from '../contracts/sagas/choreography.ts';

choreographyContract('in memory', async () => memoryGround());
