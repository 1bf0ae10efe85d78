/**
 * The function `dead-letters`: the desk's work that no operator asks for. `POST /CONSUMER` is the push endpoint of a
 * dead-letter topic and stores what comes; `POST /sweep` drives the plans. No other function loads this file.
 */
import type { IncomingMessage, RequestListener } from 'node:http';
import { jsonLog, systemClock } from 'pubsub-guarantees/internal';
import { keepDeadLetters, parseDescription, sweepPlans } from 'pubsub-guarantees/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';
import { type Environment, maxBytesInFlight, required } from 'pubsub-guarantees/internal/environment';
import { bytesInFlight, httpEndpoint, type HttpResponse } from 'pubsub-guarantees/receive';
import { answerBody, answerSweep, type Instance, STOPPING } from './answers.ts';
import { listenerFor } from './requests.ts';

/** A sweep ends before the next one, a minute later, would find its plans leased. */
const SWEEP_MS = 55_000;

/** Throws ConfigError for a variable that is not accepted. */
export function serveDeadLetters(environment: Environment, instance: Instance): RequestListener {
  const description = parseDescription(
    required(environment, 'DESK_DESCRIPTION', 'the text of guarantees.json'),
  );
  const clock = systemClock();
  const log = jsonLog(instance.write, {
    projectId: description.project,
    labels: { function: 'dead-letters' },
  });
  const room = bytesInFlight({ limit: maxBytesInFlight(environment), clock, log, capability: 'delivery' });
  const desk = openDesk(description, { environment, clock, log });
  const { stop, counted, hasBegun } = instance.stopping(log);
  const keep = counted(keepDeadLetters(desk));
  const answer = async (request: IncomingMessage): Promise<HttpResponse> => {
    if (hasBegun()) return STOPPING;
    const name = request.url?.split('?', 1)[0]?.slice(1);
    if (name === 'sweep' && request.method === 'POST')
      return answerSweep(
        () => sweepPlans(desk, { deadline: clock.monotonic() + SWEEP_MS, signal: stop }),
        log,
      );
    const endpoint = httpEndpoint(keep, {
      consumer: name || 'unknown',
      handlerTimeout: '60s',
      clock,
      log,
      stop,
    });
    return room.during(() => answerBody({ room, log }, endpoint, request));
  };
  return listenerFor(answer, log);
}
