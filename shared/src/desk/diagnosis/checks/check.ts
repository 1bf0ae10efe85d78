/** The form of one check of the doctor. */
import type { DescribedFunction } from '../../core/description.ts';
import type { Deployment } from '../../core/deployment.ts';
import type { Link } from '../../core/view.ts';

/** `text` is a sentence that names its resource, so that it can stand alone; `remedy` says what to do. */
export type Judgement = Readonly<{
  status: 'ok' | 'warn' | 'fail' | 'skipped';
  text: string;
  remedy?: string;
  /** The remedy is a command to copy. */
  isCommand?: true;
  /** The path of the page that has the steps. */
  incident?: string;
  /** The action of the desk with which the remedy goes on. */
  next?: Link;
}>;

/**
 * Yields a judgement for each thing that it looks at, and none where it does not apply to the function. It lets the
 * error of a read pass: the doctor reports it, and goes on with the other checks.
 */
type Check = (described: DescribedFunction, deployment: Deployment) => AsyncIterable<Judgement>;

/** By their IDs, which are stable. */
export type Checks = Readonly<Record<string, Check>>;

type Remedy = Pick<Judgement, 'remedy' | 'isCommand' | 'incident'>;

export const command = (remedy: string): Remedy => ({ remedy, isCommand: true });
export const withSteps = (remedy: string, incident: string): Remedy => ({ remedy, incident });

export const ok = (text: string): Judgement => ({ status: 'ok', text });
export const warn = (text: string, remedy: string | Remedy): Judgement => ({
  ...fail(text, remedy),
  status: 'warn',
});
export const fail = (text: string, remedy: string | Remedy, next?: Link): Judgement => ({
  status: 'fail',
  text,
  ...(typeof remedy === 'string' ? { remedy } : remedy),
  ...(next && { next }),
});
export const skipped = (text: string): Judgement => ({ status: 'skipped', text });

export const DEPLOY_AGAIN = 'Apply the deployment again.';

/** Of `projects/P/locations/L/…`. */
export const locationOf = (name: string): string => name.split('/')[3] ?? '';

export const undescribed = (field: string): Judgement => skipped(`The description lacks ${field}.`);
