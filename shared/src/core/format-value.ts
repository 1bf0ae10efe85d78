/** Formats any JavaScript value for an error message. */

const MAX_DISPLAYED_CHARACTERS = 60;

/** Describes a value briefly. It never shows an object's contents, because a client holds credentials. */
export function formatValue(value: unknown): string {
  if (typeof value === 'string') {
    return JSON.stringify(
      value.length > MAX_DISPLAYED_CHARACTERS ? `${value.slice(0, MAX_DISPLAYED_CHARACTERS)}…` : value,
    );
  }
  if (value === null || ['undefined', 'number', 'boolean'].includes(typeof value)) return String(value);
  if (value instanceof Promise) return 'a promise (is an await missing?)';
  if (Array.isArray(value)) return `an array of length ${value.length}`;
  if (typeof value !== 'object') return `a ${typeof value}`;
  const className: unknown = propertyOf(propertyOf(value, 'constructor'), 'name');
  return typeof className === 'string' && className !== '' && className !== 'Object'
    ? `an instance of ${className}`
    : 'an object';
}

/** Escapes characters that a terminal would interpret. `JSON.stringify` alone leaves C1 controls and bidi overrides. */
export const escapeControls = (text: string): string =>
  text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) =>
    character < ' '
      ? JSON.stringify(character).slice(1, -1)
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** Reads a property. Returns undefined if the value is not an object or a function. */
export function propertyOf(value: unknown, name: string): unknown {
  const canHaveProperties = (typeof value === 'object' && value !== null) || typeof value === 'function';
  return canHaveProperties ? Reflect.get(value, name) : undefined;
}
