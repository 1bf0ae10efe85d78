/** Message contents that compress no better than real ones, because the store charges for the bytes as stored. */
import { hash } from 'node:crypto';

const INDEX_PATTERN = /^\{"index":(\d+)/;
const MAX_PREFIX_BYTES = 32;

/** Derived from a name, so the content does not change a run's other random choices. */
const randomBytes = (name: string): Buffer => hash('sha256', name, 'buffer');

export const uuidOf = (name: string): string =>
  randomBytes(name)
    .toString('hex', 0, 16)
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/** Returns an order as JSON, with random IDs and numbers. It is cut off at `bytes`, but always has its index. */
export function orderEvent(index: number, bytes: number): string {
  const prefix = `{"index":${index}`;
  let json = `${prefix},"orderId":"${uuidOf(`order ${index}`)}","customerId":"${uuidOf(`customer ${index}`)}","items":[`;
  while (json.length < bytes) {
    const random = randomBytes(`item ${index} ${json.length}`);
    const item = {
      sku: random.toString('base64url', 0, 12),
      quantity: random.readUInt8(12),
      price: random.readUInt16BE(13) / 100,
    };
    json += `${JSON.stringify(item)},`;
  }
  return json.slice(0, Math.max(bytes, prefix.length));
}

export const indexOfEvent = (data: Uint8Array): number =>
  Number(INDEX_PATTERN.exec(Buffer.from(data.subarray(0, MAX_PREFIX_BYTES)).toString())?.[1]);
