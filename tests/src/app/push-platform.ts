/** Imitates Cloud Run in front of real processes: it starts them on demand and takes their CPU away when they are idle. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { freePort, until } from 'pubsub-guarantees-emulator';

type Instance = { child: ChildProcess; port: number; ready: Promise<unknown>; openRequests: number };

export type PlatformOptions = Readonly<{
  program: readonly string[];
  environment(): NodeJS.ProcessEnv;
  /** Chooses the signal for an instance that has sent its last response. */
  whenIdle(count: number): 'SIGSTOP' | 'SIGKILL';
  /** Chooses the signal for an instance that has other requests open, after each response. */
  whenBusy(count: number): 'SIGKILL' | 'SIGTERM' | undefined;
}>;

const INSTANCES = 2;
const MAX_REQUESTS_PER_INSTANCE = 80;

const isListening = (port: number): Promise<boolean> => {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
};

export class Platform {
  readonly counts = { frozen: 0, killedIdle: 0, killedBusy: 0, terminated: 0 };
  /** The processes that were killed or terminated with requests open. */
  readonly interruptedPids = new Set<number | undefined>();
  log = '';
  readonly #options: PlatformOptions;
  readonly #server = createServer((incoming, outgoing) => {
    this.#forward(incoming, outgoing).catch(() => outgoing.writeHead(503).end());
  });
  readonly #instances: Instance[] = [];
  readonly #children: ChildProcess[] = [];
  #idleCount = 0;
  #responseCount = 0;
  #isClosed = false;

  constructor(options: PlatformOptions) {
    this.#options = options;
  }

  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  isIdle(): boolean {
    return this.#instances.every(({ openRequests }) => openRequests === 0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#server.close().closeAllConnections();
    const running = this.#children.filter((child) => child.kill('SIGKILL'));
    await Promise.all(running.map((child) => once(child, 'exit')));
  }

  async #forward(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const body = await buffer(incoming);
    const port = await freePort();
    const instance = await until(() => this.#admit(port));
    instance.child.kill('SIGCONT');
    try {
      await instance.ready;
      const { url: path, method, headers } = incoming;
      const call = request({ host: '127.0.0.1', port: instance.port, path, method, headers, agent: false });
      const [response] = (await once(call.end(body), 'response')) as [IncomingMessage];
      const reply = await buffer(response);
      outgoing.writeHead(response.statusCode ?? 500).end(reply);
    } finally {
      instance.openRequests -= 1;
      this.#afterResponse(instance);
    }
  }

  /** Counts the request against the least busy instance, or against a new one on `port`. */
  #admit(port: number): Instance | undefined {
    if (this.#isClosed) throw new Error('closed');
    const [leastBusy] = this.#instances.toSorted((a, b) => a.openRequests - b.openRequests);
    const needsInstance = leastBusy?.openRequests !== 0 && this.#instances.length < INSTANCES;
    const instance = needsInstance ? this.#start(port) : leastBusy;
    if (instance === undefined || instance.openRequests >= MAX_REQUESTS_PER_INSTANCE) return undefined;
    instance.openRequests += 1;
    return instance;
  }

  #start(port: number): Instance {
    const env = { ...process.env, ...this.#options.environment(), PORT: String(port) };
    const child = spawn(process.execPath, ['--conditions=source', ...this.#options.program], { env });
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.log += text));
    const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null;
    const ready = until(async () => hasEnded() || isListening(port), 'the port to open', 20);
    const instance = { child, port, ready, openRequests: 0 };
    child.once('exit', () => this.#retire(instance));
    this.#children.push(child);
    this.#instances.push(instance);
    return instance;
  }

  #afterResponse(instance: Instance): void {
    if (!this.#instances.includes(instance)) return;
    const isIdle = instance.openRequests === 0;
    const signal = isIdle
      ? this.#options.whenIdle((this.#idleCount += 1))
      : this.#options.whenBusy((this.#responseCount += 1));
    if (signal === undefined) return;
    instance.child.kill(signal);
    const killCount = isIdle ? 'killedIdle' : 'killedBusy';
    this.counts[({ SIGSTOP: 'frozen', SIGTERM: 'terminated', SIGKILL: killCount } as const)[signal]] += 1;
    if (!isIdle) this.interruptedPids.add(instance.child.pid);
    if (signal !== 'SIGSTOP') this.#retire(instance);
  }

  #retire(instance: Instance): void {
    if (this.#instances.includes(instance)) this.#instances.splice(this.#instances.indexOf(instance), 1);
  }
}
