/** A service that loads no Google client, so that its processes start quickly. */
import { ack } from 'pubsub-guarantees';
import type { StackService } from 'pubsub-guarantees/testing/stack';

export const service: StackService<{ mail: { send(pid: number): Promise<void> } }> = ({ mail }) => ({
  async handler() {
    await mail.send(process.pid);
    return ack();
  },
});
