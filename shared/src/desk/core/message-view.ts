/** Previews a message: its attributes, and the start of its data in a readable form. */
import { constants, gunzipSync } from 'node:zlib';
import type { Attributes, Message } from '../../core/message.ts';
import type { View } from './view.ts';

export type Content = Readonly<{
  attributes: Attributes;
  orderingKey: string | undefined;
  bytes: number;
  /** `text` or `hexadecimal`, prefixed with `gzip, ` if the data is compressed. */
  form: string;
  preview: string;
  isCut: boolean;
}>;

const MAX_PREVIEW_BYTES = 4_096;
const MAX_HEX_PREVIEW_BYTES = 256;

export function contentOf({ attributes, orderingKey, data }: Message): Content {
  const unzippedData = gunzipPrefix(data);
  const { form, preview, isCut } = previewOf(unzippedData ?? data);
  const previewFields = { form: unzippedData === undefined ? form : `gzip, ${form}`, preview };
  return {
    attributes,
    orderingKey,
    bytes: data.length,
    ...previewFields,
    isCut: isCut || data.length > MAX_PREVIEW_BYTES,
  };
}

/** Reads only the start, which limits the damage of a zip bomb. Deflate expands data at most 1,032 times. */
function gunzipPrefix(data: Buffer): Buffer | undefined {
  if (data[0] !== 0x1f || data[1] !== 0x8b) return undefined;
  try {
    return gunzipSync(data.subarray(0, MAX_PREVIEW_BYTES), { finishFlush: constants.Z_SYNC_FLUSH });
  } catch {
    return undefined;
  }
}

/** JSON is not reformatted, because that would change large numbers and drop duplicate keys. */
function previewOf(data: Buffer): Pick<Content, 'form' | 'preview' | 'isCut'> {
  const isCut = data.length > MAX_PREVIEW_BYTES;
  try {
    const preview = new TextDecoder('utf-8', { fatal: true }).decode(data.subarray(0, MAX_PREVIEW_BYTES), {
      stream: isCut,
    });
    return { form: 'text', preview, isCut };
  } catch {
    const preview = data.toString('hex', 0, MAX_HEX_PREVIEW_BYTES).replaceAll(/..(?!$)/g, '$& ');
    return { form: 'hexadecimal', preview, isCut: data.length > MAX_HEX_PREVIEW_BYTES };
  }
}

export function contentView(content: Content | undefined): View {
  if (content === undefined) return [];
  const { attributes, orderingKey, bytes, form, preview, isCut } = content;
  return [
    {
      kind: 'facts',
      title: 'Attributes',
      facts: [...Object.entries(attributes), ['(ordering key)', orderingKey]],
    },
    bytes > 0 && {
      kind: 'data',
      title: `Data: ${bytes} bytes, ${form}${isCut ? ', truncated' : ''}`,
      text: preview,
    },
  ];
}
