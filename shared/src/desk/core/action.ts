/**
 * An action is everything that an operator can ask of the desk, a look or a change. It is declared once; the pages, the
 * HTTP API and the command line are derived from the declaration and all reach it through `perform`.
 */
import type { Desk } from './desk.ts';
import type { InputOf, Parameters } from './parameters.ts';
import type { Call, Link, View } from './view.ts';

/** Each role may do what those before it may. A viewer sees no message's data or attributes. */
export const ROLES = ['viewer', 'reader', 'operator', 'editor'] as const;
/** Decides which actions an actor may perform. */
export type Role = (typeof ROLES)[number];

/** The person or program that performs an action. */
export type Actor = Readonly<{
  name: string;
  /** How the name is known, for the audit: `iap`, `local stack`, `command line`. */
  how: string;
  role: Role;
  /** Keeps the content of messages out of every answer, whatever the role. */
  hidesData?: boolean;
}>;

export const hasRole = ({ role }: Actor, needed: Role): boolean =>
  ROLES.indexOf(role) >= ROLES.indexOf(needed);

export const seesData = (actor: Actor): boolean => hasRole(actor, 'reader') && actor.hidesData !== true;

/** An answer that is a file: an attachment over HTTP, standard output on the command line. */
export type Download = Readonly<{ name: string; bytes: Uint8Array }>;

/** One thing that an operator can do, as a command, a page and a call of the API. */
export type Action<Declared extends Parameters = Parameters, Result extends object = object> = Readonly<{
  /** `plans show` is the command `desk plans show`, the page `/desk/plans/show` and `/desk/api/v1/plans/show`. */
  name: string;
  /** The heading of its page. */
  title: string;
  /** One sentence, for the page and for `--help`. */
  summary: string;
  /** The least role. An action for `reader` shows the content of messages, and `hidesData` refuses it. */
  role: Role;
  /** Whether the navigation lists its page. */
  isInMenu?: true;
  /** Whether its page renews itself while it is visible: every 2 s, or `slowly`, every 30 s, where a look is costly. */
  isLive?: true | 'slowly';
  parameters: Declared;
  /** The parameter that the command line takes without a name, and that the audit files a change under. */
  operand?: string;
  /** Whether it answers the draft of a plan, which the command line can apply at once. */
  isDraft?: true;
  /** The result is the answer of the API and of `--json`. */
  run(desk: Desk, input: InputOf<Declared>, actor: Actor): Promise<Result>;
  view(result: Result, input: InputOf<Declared>): View;
  /** Present on every action that changes anything, which makes it a POST: its outcome in a line of the audit. */
  outcome?(result: Result): string;
  /** Where a browser goes after the change, so that a reload repeats nothing. */
  next?(result: Result): Call;
  download?(result: Result): Download | undefined;
  /** Default 0. */
  exitCode?(result: Result): number;
}>;

/**
 * A problem that the overview shows as `link` while `holds` resolves to true. If `holds` resolves to a sentence, that
 * sentence replaces the link's text. `subject` names the store for the case that it cannot be read.
 */
export type Watch = Readonly<{ subject: string; link: Link; holds(): Promise<boolean | string> }>;

/** Infers the types of input and result within the declaration, and hides them from the list of all actions. */
export const action = <Declared extends Parameters, Result extends object>(
  declared: Action<Declared, Result>,
): Action => declared;
