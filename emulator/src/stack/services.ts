/** The names and ports of the three services and the control API. */
export const SERVICES = ['pubsub', 'firestore', 'tasks'] as const;
export type Service = (typeof SERVICES)[number];

export const TITLE = { pubsub: 'Pub/Sub', firestore: 'Firestore', tasks: 'Cloud Tasks' } as const;

export const DEFAULT_PROJECT = 'demo-project';

/**
 * The name if it can be a project in the name of a resource: of Google's own, letters, digits, hyphens, and dots and
 * colons in old ones. Throws an error that names the `place`.
 */
export function projectOf(name: string, place: string): string {
  if (/^[a-z0-9][a-z0-9.:-]*$/i.test(name)) return name;
  throw new Error(
    `${place} is ${JSON.stringify(name)}. Expected: letters, digits, hyphens, dots and colons.`,
  );
}

/** In this order from the base, whether all are started or not, so that each has a port of its own for good. */
export const LISTENERS = [...SERVICES, 'control'] as const;
type Listener = (typeof LISTENERS)[number];

export type PortOptions = Readonly<Partial<Record<Listener, number>>>;
/** 0: any that is free. */
export type Ports = Readonly<Record<Listener, number>>;

export const DEFAULT_PORT_BASE = 8700;

/** `given` wins over `base`; neither: any that is free. Throws an error that names a port which is none, or given twice. */
export function portsOf(given: PortOptions = {}, base?: number): Ports {
  const used = new Map<number, string>();
  const entries = LISTENERS.map((name, index) => {
    const port = given[name] ?? (base === undefined ? 0 : base + index);
    if (!Number.isInteger(port) || port < 0 || port > 65_535) {
      throw new Error(`The ${name} port is ${port}. Expected: an integer from 0 (any free port) to 65535.`);
    }
    const other = used.get(port);
    if (port !== 0 && other !== undefined)
      throw new Error(`Port ${port} is assigned to both ${other} and ${name}.`);
    used.set(port, name);
    return [name, port];
  });
  return Object.fromEntries(entries) as Ports;
}

/** The stack cannot do this in its current configuration, for example with Google's emulators. */
export class UnsupportedError extends Error {
  readonly code = 'UNSUPPORTED';
  constructor(message: string) {
    super(message);
    this.name = 'UnsupportedError';
  }
}
