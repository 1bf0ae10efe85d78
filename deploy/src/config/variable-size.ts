/** Handles a PUBSUB_GUARANTEES with which Linux cannot start a program. */
import { compressJson } from '../../../shared/src/input/index.ts';
import { type Config, type ConfigProblem, qualifyName } from './config.ts';
import { deriveTopology } from './derive.ts';

/** MAX_ARG_STRLEN includes the name and the final null byte. */
const fitsLinux = (json: string): boolean => Buffer.byteLength(`PUBSUB_GUARANTEES=${json}\0`) <= 131_072;

export const toLocalVariable = (json: string): string => (fitsLinux(json) ? json : compressJson(json));

/** A deployment never compresses its `environment` output, so `dev` must not hide that output's size. */
export function* findOversizedVariable(config: Config): Generator<ConfigProblem> {
  const { app, queues } = deriveTopology(config);
  // The local topology has only the first queue.
  const addedQueues = queues.delay
    ? `,"${qualifyName(`${queues.delay}99`, config)}"`.repeat((config.republisher.queues ?? 1) - 1)
    : '';
  if (fitsLinux(JSON.stringify(app) + addedQueues)) return;
  yield {
    keys: ['subscribers'],
    text: "PUBSUB_GUARANTEES exceeds Linux's 128 KiB for one variable. It is compressed for services and under dev. Other programs must load environment.json into process.env. See docs/reference/config-file.md#large-files.",
  };
}
