import { setTimeout } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';

/** Simulates a slow payment provider whose connection closes at shutdown. */
@Injectable()
export class Payments {
  async charge({ id, cents }: { id: string; cents: number }): Promise<void> {
    console.log(`charging ${id}`);
    await setTimeout(1_000);
    console.log(`charged ${id}: ${cents}`);
  }

  async close(): Promise<void> {
    console.log('payments closed');
  }
}
