/** Reads a file that a person saved, in any common encoding and with any line endings. */
import { isUtf8 } from 'node:buffer';
// oxlint-disable-next-line no-restricted-imports -- this is the one place that reads users' files
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const MAX_FILE_BYTES = 16 * 1_048_576;

/** One line in the form `FILE:LINE: PROBLEM`. */
export class InputError extends Error {
  override readonly name = 'InputError';
  readonly line: number | undefined;
  readonly problem: string;

  constructor(file: string, line: number | undefined, problem: string) {
    super(`${file}${line === undefined ? '' : `:${line}`}: ${problem}`);
    this.line = line;
    this.problem = problem;
  }
}

type FileOptions = Readonly<{
  /** The file's name in errors. Default: the path. */
  name?: string;
  maxBytes?: number;
}>;

/** Returns the file's text with `\n` line endings. Throws an InputError. */
export const readText = (path: string | URL, options: FileOptions = {}): string =>
  decodeText(readBytes(path, options), options.name ?? String(path));

const READ_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EISDIR: 'is a directory',
  EACCES: 'permission denied',
};

/** Reads a file or a pipe such as `/dev/stdin`, and stops at the size limit. Throws an InputError. */
export function readBytes(path: string | URL, options: FileOptions = {}): Buffer {
  const { name = String(path), maxBytes = MAX_FILE_BYTES } = options;
  let bytes: Buffer | undefined;
  try {
    const descriptor = openSync(path, 'r');
    try {
      bytes = readAtMost(descriptor, maxBytes);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    throw new InputError(name, undefined, READ_ERRORS[code] ?? `cannot be read (${code})`);
  }
  if (bytes === undefined) throw fileTooLargeError(name, maxBytes);
  return bytes;
}

function readAtMost(descriptor: number, maxBytes: number): Buffer | undefined {
  const { size } = fstatSync(descriptor);
  if (size > maxBytes) return undefined;
  // A pipe reports no size, so the buffer may have to grow.
  let buffer = Buffer.allocUnsafe(Math.max(size + 1, 65_536));
  for (let length = 0; length <= maxBytes; ) {
    if (length === buffer.length) buffer = Buffer.concat([buffer], Math.min(length * 2, maxBytes + 1));
    const bytesRead = readSync(descriptor, buffer, length, buffer.length - length, null);
    if (bytesRead === 0) return buffer.subarray(0, length);
    length += bytesRead;
  }
  return undefined;
}

function fileTooLargeError(name: string, maxBytes: number): InputError {
  const limitText = maxBytes < 1_048_576 ? `${maxBytes} bytes` : `${Math.floor(maxBytes / 1_048_576)} MiB`;
  return new InputError(name, undefined, `the file is larger than the limit of ${limitText}`);
}

/** Decodes UTF-8 or UTF-16 into text with `\n` line endings. Throws an InputError for any other encoding. */
export const decodeText = (bytes: Buffer, name: string): string => normalize(toUtf8(bytes, name).toString());

/** Removes byte order marks, which concatenated files also have at the start of later lines, and unifies line endings. */
export const normalize = (text: string): string =>
  text.replaceAll(/\r\n?/g, '\n').replaceAll(/(?<=^|\n)\uFEFF+/g, '');

const SAVE_AS_UTF8_ADVICE = 'Save the file as UTF-8';

/** Returns valid UTF-8 without a byte order mark. UTF-8 input is not copied. Throws an InputError. */
export function toUtf8(bytes: Buffer, name: string): Buffer {
  const firstBytesHex = bytes.toString('hex', 0, 4);
  if (/^(?:fffe0000|0000feff|..000000|000000..)$/.test(firstBytesHex)) {
    throw new InputError(name, 1, `the file is UTF-32 or binary. ${SAVE_AS_UTF8_ADVICE}`);
  }
  // Without a byte order mark, the zero byte of the first ASCII character shows the byte order.
  const isBigEndian = /^(?:feff|00)/.test(firstBytesHex);
  const utf8 =
    isBigEndian || /^(?:fffe|..00)/.test(firstBytesHex) ? fromUtf16(bytes, isBigEndian, name) : bytes;
  const invalidByteOffset = isUtf8(utf8) ? utf8.indexOf(0) : firstInvalidByte(utf8);
  if (invalidByteOffset < 0) return utf8.toString('hex', 0, 3) === 'efbbbf' ? utf8.subarray(3) : utf8;
  const byteDescription = `byte 0x${utf8.toString('hex', invalidByteOffset, invalidByteOffset + 1).toUpperCase()}`;
  const cause = utf8.includes(0) ? 'be binary' : 'use Windows-1252 or another legacy encoding';
  const problem = `${byteDescription} is not UTF-8 text. The file may ${cause}. ${SAVE_AS_UTF8_ADVICE}`;
  throw new InputError(name, lineAt(utf8, invalidByteOffset), problem);
}

function fromUtf16(bytes: Buffer, isBigEndian: boolean, name: string): Buffer {
  const codeUnitBytes = Buffer.from(bytes.subarray(0, bytes.length - (bytes.length % 2)));
  const text = (isBigEndian ? codeUnitBytes.swap16() : codeUnitBytes).toString('utf16le');
  if (text.isWellFormed() && codeUnitBytes.length === bytes.length) return Buffer.from(text);
  const validPrefix = Buffer.from(text.split(/\p{Surrogate}/u, 1)[0] ?? '');
  throw new InputError(
    name,
    lineAt(validPrefix, validPrefix.length),
    `the UTF-16 text is damaged. ${SAVE_AS_UTF8_ADVICE}`,
  );
}

/** Returns the offset of the first run of non-ASCII bytes that is not UTF-8. */
function firstInvalidByte(bytes: Buffer): number {
  for (let start = 0, end = 0; start < bytes.length; start = end + 1) {
    for (end = start; (bytes[end] ?? 0) >= 0x80; ) end += 1;
    if (end > start && !isUtf8(bytes.subarray(start, end))) return start;
  }
  return 0;
}

function lineAt(bytes: Buffer, offset: number): number {
  const [CR, LF] = [0x0d, 0x0a];
  let line = 1;
  for (let index = 0; index < offset; index += 1) {
    if (bytes[index] === LF || (bytes[index] === CR && bytes[index + 1] !== LF)) line += 1;
  }
  return line;
}
