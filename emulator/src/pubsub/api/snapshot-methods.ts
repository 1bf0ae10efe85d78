/** The snapshot and seek methods of google.pubsub.v1.Subscriber. */
import type { UntypedServiceImplementation } from '@grpc/grpc-js';
import { invalidArgument } from '../../edge/status.ts';
import { assertLabels } from '../settings/labels.ts';
import { unary, type Log } from '../../edge/unary.ts';
import { assertName, generatedName, projectOf, projectPrefix } from '../names.ts';
import { paginate } from '../paging.ts';
import { assertAttached } from './pull.ts';
import { rejectUnsupportedFields } from '../settings/unsupported-fields.ts';
import { notUpdatableError, resolveMask } from '../settings/update-mask.ts';
import type { Registry } from '../registry-operations.ts';
import { seek, type SeekRequest } from './seek.ts';
import type { FieldMask, Paging, Snapshot } from '../wire.ts';

type CreateSnapshotRequest = Readonly<{ name: string; subscription: string; labels: Snapshot['labels'] }>;
type UpdateSnapshotRequest = Readonly<{ snapshot: Snapshot | null; updateMask: FieldMask | null }>;

export function snapshotMethods(registry: Registry, log: Log): UntypedServiceImplementation {
  const { snapshots } = registry;
  return {
    Seek: unary(log, (request: SeekRequest) => {
      seek(registry, request);
      return {};
    }),
    CreateSnapshot: unary(log, (request: CreateSnapshotRequest) => {
      rejectUnsupportedFields('snapshot', request, ['tags']);
      const { delivery, config, expiration } = registry.subscription(request.subscription);
      const snapshotName = request.name || generatedName('snapshots', projectOf(request.subscription));
      assertName('snapshots', snapshotName);
      assertLabels(request.labels);
      assertAttached(config());
      const createdSnapshot = snapshots.create(
        snapshotName,
        config().topic,
        request.labels,
        delivery.unacked(),
      );
      expiration.used();
      return createdSnapshot;
    }),
    GetSnapshot: unary(log, ({ snapshot }: { snapshot: string }) => snapshots.get(snapshot)),
    UpdateSnapshot: unary(log, ({ snapshot, updateMask }: UpdateSnapshotRequest) => {
      if (snapshot === null) throw invalidArgument('The UpdateSnapshotRequest names no snapshot.');
      for (const field of resolveMask('Snapshot', updateMask, snapshot, snapshot).fields) {
        if (field !== 'labels') {
          throw notUpdatableError('Snapshot', field);
        }
      }
      assertLabels(snapshot.labels);
      return snapshots.replace({ ...snapshots.get(snapshot.name), labels: snapshot.labels });
    }),
    DeleteSnapshot: unary(log, ({ snapshot }: { snapshot: string }) => {
      snapshots.remove(snapshot);
      return {};
    }),
    ListSnapshots: unary(log, (request: Paging & { project: string }) => {
      const prefix = projectPrefix(request.project, 'snapshots');
      const projectSnapshots = snapshots.list().filter(({ name }) => name.startsWith(prefix));
      const { names, nextPageToken } = paginate(
        projectSnapshots.map(({ name }) => name),
        request,
      );
      return { snapshots: names.map((name) => snapshots.get(name)), nextPageToken };
    }),
  };
}
