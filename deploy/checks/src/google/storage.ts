/** Cloud Storage: buckets, and the metadata of objects. Their content is not stored. */
import { createHash } from 'node:crypto';
import type { JsonObject } from '../module.ts';
import { alreadyExists, type Call, failure, firstParts, notFound, stringOf } from './call.ts';
import type { Api } from './cloud.ts';
import { projectNumber } from './projects.ts';
import { iamPolicy, listReply } from './standard-methods.ts';

export const storage: Api = {
  handle(cloud, request) {
    const { action, body, key, method, path, project, query } = request;
    const store = (at: string, resource: JsonObject) => {
      cloud.resources.set(at, resource);
      return [200, resource] as const;
    };
    if (path === 'b') {
      if (action !== 'POST') return undefined;
      const name = stringOf(body['name']);
      if (cloud.resources.has(`${key}/${name}`)) return alreadyExists();
      return store(`${key}/${name}`, {
        storageClass: 'STANDARD',
        ...body,
        id: name,
        location: (stringOf(body['location']) || 'us').toUpperCase(),
        projectNumber: projectNumber(cloud, project),
      });
    }
    const bucketKey = firstParts(key, 3);
    if (!cloud.resources.has(bucketKey)) return notFound();
    const objects = [...cloud.resources].flatMap(([at, object]) =>
      at.startsWith(`${bucketKey}/o/`) ? [object] : [],
    );
    switch (`${action} ${key.slice(bucketKey.length)}`) {
      case 'GET /iam':
      case 'PUT /iam':
        return iamPolicy(cloud, {
          ...request,
          key: bucketKey,
          action: method === 'PUT' ? 'setIamPolicy' : 'getIamPolicy',
        });
      case 'GET /o':
        return listReply('items', objects);
      case 'POST /o': {
        const name = query.get('name') ?? stringOf(body['name']);
        const defaults = {
          contentType: 'application/octet-stream',
          storageClass: 'STANDARD',
          generation: '1',
        };
        return store(`${key}/${name}`, { ...defaults, ...body, name, bucket: path.split('/')[1] ?? '' });
      }
      case 'DELETE ':
        return objects.length > 0 ? failure(409, 'ABORTED', 'The bucket is not empty.') : undefined;
      default:
        return undefined;
    }
  },
};

/** Splits a multipart upload. Its metadata gains the size and checksums that clients compare with their file. */
export function parseUpload(contentType: string, content: Buffer): Pick<Call, 'body' | 'upload'> {
  const boundary = /boundary=["']?([^"';]+)/.exec(contentType)?.[1] ?? '';
  // gcloud ends its lines with LF, and the provider with CRLF.
  const newline = content.includes(`--${boundary}\r\n`) ? '\r\n' : '\n';
  const [metadata = '{}', file = ''] = content
    .toString('latin1')
    .split(`--${boundary}`)
    .slice(1, 3)
    .map((part) => part.slice(part.indexOf(newline + newline) + 2 * newline.length, -newline.length));
  const bytes = Buffer.from(file, 'latin1');
  const body = {
    ...(JSON.parse(metadata) as JsonObject),
    size: String(bytes.length),
    md5Hash: createHash('md5').update(bytes).digest('base64'),
    crc32c: crc32c(bytes),
  };
  return { body, upload: bytes };
}

function crc32c(bytes: Buffer): string {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  }
  const result = Buffer.alloc(4);
  result.writeInt32BE(~crc);
  return result.toString('base64');
}
