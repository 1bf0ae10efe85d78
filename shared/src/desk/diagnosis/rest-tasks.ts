/** Implements the task methods of `Cloud` over the REST API of Cloud Tasks. */
import { storeUnavailable } from '../../core/errors.ts';
import type { TaskPage } from '../core/cloud.ts';
import { fetchPage, type SendRequest } from './rest-request.ts';

type Task = Readonly<
  Partial<Record<'httpRequest' | 'appEngineHttpRequest', { body?: string }>> & {
    name: string;
    lastAttempt?: { responseTime?: string };
  }
>;

/** A task has up to 100 KB by default, and Desk has 512 MiB of memory. */
const DEFAULT_PAGE_SIZE = 200;
/** Parsing a response takes several times its size. */
const MAX_RESPONSE_BYTES = 16_000_000;

const bodyOf = (task: Task): Uint8Array =>
  Buffer.from((task.httpRequest ?? task.appEngineHttpRequest)?.body ?? '', 'base64');

export function taskCalls(send: SendRequest, apiUrl: string) {
  const pageReader =
    (sendRequest: SendRequest) =>
    async (queue: string, pageToken?: string, size = DEFAULT_PAGE_SIZE): Promise<TaskPage> => {
      const pageSize = String(size);
      const query = new URLSearchParams({ responseView: 'FULL', pageSize, ...(pageToken && { pageToken }) });
      const url = `${apiUrl}/${encodeURI(queue)}/tasks?${query.toString()}`;
      const page = await fetchPage(sendRequest, ['GET', url], `the tasks of ${queue}`);
      const { tasks = [], nextPageToken } = { ...page } as {
        tasks?: readonly Task[];
        nextPageToken?: string;
      };
      const names = tasks.map(({ name }) => name);
      return { bodies: tasks.map(bodyOf), names, ...(nextPageToken && { nextPageToken }) };
    };
  return {
    tasks: pageReader(send),
    sizedTasks: pageReader(async (url, request) => withSizeLimit(await send(url, request))),
    async task(name: string) {
      const url = `${apiUrl}/${encodeURI(name)}?responseView=FULL`;
      const task = (await fetchPage(send, ['GET', url], name)) as Task | undefined;
      const isRunning = task?.lastAttempt !== undefined && task.lastAttempt.responseTime === undefined;
      return task && { body: bodyOf(task), isRunning };
    },
    deleteTask: async (name: string) =>
      (await fetchPage(send, ['DELETE', `${apiUrl}/${encodeURI(name)}`], name)) !== undefined,
  };
}

function withSizeLimit({ body, status }: Response): Response {
  let bytes = 0;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      bytes += chunk.length;
      if (bytes > MAX_RESPONSE_BYTES) throw storeUnavailable('A page of tasks is too large to read.');
      controller.enqueue(chunk);
    },
  });
  return new Response(body?.pipeThrough(counter), { status });
}
