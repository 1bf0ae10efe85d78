/**
 * The format of the values in Redis. They are compact, because a completed record stays for days.
 * - A claim is `2c`, the owner, a space and the token.
 * - A packed completed record is a format byte, the token's last 16 bits, the fingerprint's first 72 bits and the
 *   message ID. The format byte is 1 for a decimal ID of up to 19 digits (9 bytes), 2 for a UUID (16 bytes) and 3 for
 *   any other string.
 * - A completed record whose fingerprint is not a hash is `2d` followed by the owner, token, fingerprint and message
 *   ID, separated by spaces. The first release's prefix `1d` is read too.
 *
 * The token bits let an owner recognize its own record when a completion is repeated. One in 65,536 other records
 * matches too, which only suppresses a warning about a stolen claim.
 */
import type { HeldClaim } from '../claim-store.ts';
import { HASH_PATTERN, SHORT_FINGERPRINT_LENGTH } from '../classify-repeat.ts';

/** The part of a script's call that belongs to one key. */
export type KeyCall = Readonly<{ key: string; argument: string; record: Buffer | undefined }>;

/** The stored length of a hashed key, which is 132 bits. */
const KEY_LENGTH = 22;
/** The size of a packed record's format byte, token and fingerprint. */
const HEADER_BYTES = 12;

export const recordKey = (prefix: string, key: string): string =>
  prefix + (HASH_PATTERN.test(key) ? key.slice(0, KEY_LENGTH) : key);

/** As the script CLAIM writes it. */
const claimValue = (owner: string, token: string): string => `2c${owner} ${token}`;

/** The arguments of a completion script for one key. */
export const completionOf = (prefix: string, { request, revision }: HeldClaim): KeyCall => ({
  key: recordKey(prefix, request.key),
  argument: claimValue(request.owner, revision),
  record: recordOf(request.owner, revision, request.fingerprint, request.messageId),
});

/** A completed record, after its length in two bytes. */
function recordOf(owner: string, token: string, fingerprint: string, messageId: string): Buffer {
  if (!HASH_PATTERN.test(fingerprint))
    return withLengthPrefix(`2d${owner} ${token} ${fingerprint} ${messageId}`);
  const format = idFormatOf(messageId);
  if (format === 3) {
    const record = withLengthPrefix(`${' '.repeat(HEADER_BYTES)}${messageId}`);
    writeHeader(record, format, token, fingerprint);
    return record;
  }
  const recordLength = HEADER_BYTES + (format === 1 ? 9 : 16);
  const record = Buffer.allocUnsafe(2 + recordLength);
  record.writeUInt16BE(recordLength);
  writeHeader(record, format, token, fingerprint);
  if (format === 1) {
    record.writeUIntBE(Number(messageId.slice(0, -9)), 2 + HEADER_BYTES, 5);
    record.writeUInt32BE(Number(messageId.slice(-9)), 7 + HEADER_BYTES);
  } else {
    record.write(messageId.replaceAll('-', ''), 2 + HEADER_BYTES, 'hex');
  }
  return record;
}

function writeHeader(record: Buffer, format: number, token: string, fingerprint: string): void {
  record.writeUInt8(format, 2);
  record.writeUInt16BE(Number(token) % 65_536, 3);
  record.write(fingerprint.slice(0, SHORT_FINGERPRINT_LENGTH), 5, 'base64url');
}

function withLengthPrefix(text: string): Buffer {
  const recordLength = Buffer.byteLength(text, 'utf8');
  const record = Buffer.allocUnsafe(2 + recordLength);
  record.writeUInt16BE(recordLength);
  record.write(text, 2, 'utf8');
  return record;
}

function idFormatOf(messageId: string): 1 | 2 | 3 {
  if (/^[1-9][0-9]{0,18}$/.test(messageId)) return 1;
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(messageId) ? 2 : 3;
}

/** The beginning of the fingerprint that a packed record holds. */
export const fingerprintOf = (hexDigits: string): string =>
  Buffer.from(hexDigits, 'hex').toString('base64url');

/**
 * In Lua: `read` a key → 'absent' | 'unrecognised' what | 'c' owner token (of the lease left, ms) | 'd' owner
 * fingerprint ID | 'packed' value; what a packed value holds, and whether it is of a token.
 */
export const READ_RECORD_LUA = `
local function read(key)
  local value = redis.pcall('GET', key)
  if not value then return 'absent' end
  if type(value) == 'table' then return 'unrecognised', 'a value of another type' end
  local left = redis.call('PTTL', key)
  if left == -1 then return 'unrecognised', 'a value without expiry' end
  left = left - LINGER
  local owner, token = string.match(value, '^2c(%S+) (%d+)$')
  if owner then return 'c', owner, token, left end
  local form, length = string.byte(value), #value
  if (form == 1 and length == 21) or (form == 2 and length == 28) or (form == 3 and length >= 12) then
    return 'packed', value
  end
  local fingerprint, id
  owner, token, fingerprint, id = string.match(value, '^[12]d(%S+) (%d+) (%S+) (.*)$')
  if owner then return 'd', owner, fingerprint, id end
  return 'unrecognised', 'a value in another form'
end
local function isOf(value, token)
  return struct.unpack('>I2', value, 2) == tonumber(token) % 65536
end
local function unpackedOf(value)
  local bits = string.format('%06x%06x%06x', struct.unpack('>I3I3I3', value, 4))
  local form = string.byte(value)
  if form == 1 then
    local high, low = struct.unpack('>I5I4', value, 13)
    if high == 0 then return bits, string.format('%.0f', low) end
    return bits, string.format('%.0f%09.0f', high, low)
  elseif form == 2 then
    return bits, string.format('%08x-%04x-%04x-%04x-%04x%08x', struct.unpack('>I4I2I2I2I2I4', value, 13))
  end
  return bits, string.sub(value, 13)
end
`;
