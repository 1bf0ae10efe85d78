/** The parameters and the result that the changes to an outbox or a counter share. */
import * as parameter from '../../core/parameters.ts';
import type { View } from '../core/view.ts';

export const consumer = parameter.text(
  'the function or subscriber whose outbox to use, if they have different outboxes',
);
export const key = parameter.required(parameter.text('the sequenceKey'));
export const reason = parameter.required(parameter.text('the reason, for the audit log'));

export type ChangeResult = Readonly<{ isChanged: boolean; text: string }>;
export const toChangeResult = (
  isChanged: boolean,
  successText: string,
  unchangedReason: string,
): ChangeResult => ({
  isChanged,
  text: isChanged ? successText : `Nothing was changed: ${unchangedReason}.`,
});
export const CHANGE_DEFAULTS = {
  role: 'operator',
  view: ({ text }: ChangeResult): View => [{ kind: 'text', text }],
  outcome: ({ text }: ChangeResult) => text,
} as const;
