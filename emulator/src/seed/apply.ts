/**
 * Applies a seed by making the same calls as a client. If a server rejects a call, the error includes the location in
 * the seed.
 */
import type { ServiceError } from '@grpc/grpc-js';
import { definitionOf } from '../edge/protos.ts';
import { createGrpcClient } from '../edge/grpc-call.ts';
import { type Service, SERVICE_TITLES } from '../services.ts';
import { SeedError } from './seed-parts.ts';
import type { Seed } from './seed.ts';

/** `addresses` holds the `host:port` of each running service. */
export async function applySeed(
  { steps }: Seed,
  addresses: Readonly<Partial<Record<Service, string>>>,
): Promise<void> {
  for (const [rpc, rpcSteps] of Map.groupBy(steps, (step) => step.rpc)) {
    const [firstStep] = rpcSteps;
    if (firstStep === undefined) continue;
    const address = addresses[firstStep.service];
    if (address === undefined) {
      throw new SeedError(
        firstStep.at,
        `${SERVICE_TITLES[firstStep.service]} is not running. Add it to the stack's services.`,
      );
    }
    const client = createGrpcClient(address, definitionOf(firstStep.service));
    try {
      await Promise.all(
        rpcSteps.map(({ at, request }) =>
          client.call(rpc, request).catch((error: ServiceError) => {
            throw new SeedError(at, error.details);
          }),
        ),
      );
    } finally {
      client.close();
    }
  }
}
