/** A dead letter, as `deadLetters` of a project returns it. */
export type DeadLetter = Readonly<{
  /** The data, decoded as UTF-8. */
  text: string;
  /** The message's attributes, with `deadLetterReason` and the other details of the failure. */
  attributes: Readonly<Record<string, string>>;
}>;
