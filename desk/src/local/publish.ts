/** Reads the publish form and publishes its message. */
import type { DeskPorts } from 'pubsub-guarantees-emulator';

export type Publication = Readonly<{
  topic: string;
  data: string;
  attributes: Readonly<Record<string, string>>;
  orderingKey: string;
  copies: number;
}>;

export type PublishFields = Readonly<{
  topic: string;
  data: string;
  attributes: string;
  orderingKey: string;
  copies: string;
}>;

export const MAX_COPIES = 100;
const MAX_PUBLISH_BYTES = 10_000_000;

/** Throws if a field is invalid. */
export function publicationOf(form: FormData): Publication {
  const { topic, data, attributes, orderingKey, copies } = fieldsOf(form);
  if (!/^projects\/[^/:]+\/topics\/[^/:]+$/.test(topic))
    throw new Error('The topic name is invalid. Choose a topic from the list.');
  const copyCount = Number(copies);
  if (!Number.isInteger(copyCount) || copyCount < 1 || copyCount > MAX_COPIES) {
    throw new Error(`Copies must be an integer from 1 to ${MAX_COPIES}, not "${copies}".`);
  }
  if (copyCount * (data.length + attributes.length) > MAX_PUBLISH_BYTES) {
    throw new Error(`Together, the copies exceed Pub/Sub's limit of ${MAX_PUBLISH_BYTES} bytes.`);
  }
  const attributeLines = attributes.split(/\r?\n/).filter((line) => line.trim() !== '');
  const attributeEntries = attributeLines.map((line) => {
    const separatorIndex = line.indexOf('=');
    if (separatorIndex < 1) throw new Error(`Write the attribute "${line.trim()}" as name=value.`);
    return [line.slice(0, separatorIndex).trim(), line.slice(separatorIndex + 1).trim()] as const;
  });
  const duplicateAttribute = [...Map.groupBy(attributeEntries, ([name]) => name)].find(
    ([, sameNameEntries]) => sameNameEntries.length > 1,
  );
  if (duplicateAttribute !== undefined)
    throw new Error(`The attribute "${duplicateAttribute[0]}" is given twice.`);
  return { topic, data, orderingKey, copies: copyCount, attributes: Object.fromEntries(attributeEntries) };
}

export function fieldsOf(form: FormData): PublishFields {
  const text = (name: keyof PublishFields): string => {
    const value = form.get(name);
    return typeof value === 'string' ? value : '';
  };
  return {
    topic: text('topic'),
    // Browsers send each line break as CR LF.
    data: text('data').replaceAll('\r\n', '\n'),
    attributes: text('attributes'),
    orderingKey: text('orderingKey'),
    copies: text('copies') || '1',
  };
}

/** Publishes through the REST API. Throws the server's error. */
export async function publish(ports: Pick<DeskPorts, 'post'>, publication: Publication): Promise<void> {
  const { topic, data, attributes, orderingKey, copies } = publication;
  const message = {
    data: Buffer.from(data, 'utf8').toString('base64'),
    attributes,
    ...(orderingKey !== '' && { orderingKey }),
  };
  const { status, body } = await ports.post(`/v1/${encodeURI(topic)}:publish`, {
    messages: Array.from({ length: copies }, () => message),
  });
  if (status !== 200) throw new Error(errorMessageOf(body));
}

function errorMessageOf(body: unknown): string {
  const { error } = (body ?? {}) as Readonly<{ error?: unknown }>;
  if (typeof error === 'string') return error;
  const { message } = (error ?? {}) as Readonly<{ message?: unknown }>;
  return typeof message === 'string' ? message : 'Pub/Sub rejected the message.';
}
