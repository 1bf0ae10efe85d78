/** Limits the fields of a form before it is parsed. A small body can hold millions of empty fields. */

/** Above the largest form, which selects every row of a page. */
const MAX_FORM_FIELDS = 2_000;

export const TOO_MANY_FIELDS = `The form has more than ${MAX_FORM_FIELDS} fields.`;

export const hasTooManyFields = (body: string, isMultipart = false): boolean =>
  body.split(isMultipart ? /^content-disposition:/im : '&', MAX_FORM_FIELDS + 2).length >
  MAX_FORM_FIELDS + Number(isMultipart);
