/**
 * The operator's desk in the process of the local stack. It talks to the stack's servers through Google's clients, as a
 * deployed desk does, and loads them when the first request needs them.
 */
import type { Hono } from 'hono';
import { jsonLog, systemClock } from 'pubsub-guarantees/internal';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import { type Desk, keepDeadLetters, parseDescription, sweepPlans } from 'pubsub-guarantees/desk';
import { httpEndpoint } from 'pubsub-guarantees/receive';
import type { DeskPorts } from 'pubsub-guarantees-emulator';
import { operatorApp } from '../operator/app.ts';

export function localOperator(ports: DeskPorts): Hono {
  let opened: Promise<Desk> | undefined;
  const desk = (): Promise<Desk> => (opened ??= open(ports));
  const { clock } = ports;
  const app = operatorApp({
    desk,
    identify: () => ({ name: `local:${process.env['USER'] ?? 'user'}`, how: 'local stack', role: 'editor' }),
    frame: () => ({ brand: 'Local stack', stack: { nowMs: clock.now(), isFrozen: clock.isFrozen() } }),
  });
  // The push endpoint that a deployment has in its function `dead-letters`.
  return app.post('/desk/dead-letters', async ({ req: request }) => {
    const ready = await desk();
    const options = {
      consumer: request.query('consumer') || 'unknown',
      handlerTimeout: '60s',
      clock: ready.clock,
      log: ready.log,
    } as const;
    const push = {
      method: 'POST',
      headers: request.header(),
      rawBody: Buffer.from(await request.arrayBuffer()),
    };
    const { status, body } = await httpEndpoint(keepDeadLetters(ready), options)(push);
    return new Response(body || null, { status });
  });
}

async function open(ports: DeskPorts): Promise<Desk> {
  const environment = ports.environment();
  const described = await fetch(`${environment['LOCAL_STACK_CONTROL']}/guarantees.json`, {
    signal: AbortSignal.timeout(30_000),
  });
  const { openDesk } = await import('pubsub-guarantees/desk/firestore');
  const desk = openDesk(parseDescription(await described.text()), {
    environment,
    // Timers run in real time, as those of the functions do.
    clock: { ...systemClock(), now: ports.clock.now },
    log: jsonLog((line) => ports.write(`[desk] ${line}`)),
  });
  ports.onClose(desk.close);
  ports.onClose(startSweeping(desk));
  return desk;
}

const SWEEP_EVERY_MS = 2_000;

/** A sweep drives its plans to their end, and the next one begins beside it. Answers what ends them all. */
function startSweeping(desk: Desk): () => Promise<void> {
  const stop = new AbortController();
  const running = new Set<Promise<unknown>>();
  const timer = setInterval(() => {
    const sweep = sweepPlans(desk, { deadline: Infinity, signal: stop.signal })
      .catch((error: unknown) => desk.log.warn('the sweep of plans failed', { error: describeError(error) }))
      .finally(() => running.delete(sweep));
    running.add(sweep);
  }, SWEEP_EVERY_MS);
  return async () => {
    clearInterval(timer);
    stop.abort();
    await Promise.all(running);
  };
}
