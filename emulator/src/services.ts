/** The names and ports of the three services and the control API. */
export const SERVICES = ['pubsub', 'firestore', 'tasks'] as const;
export type Service = (typeof SERVICES)[number];

export const SERVICE_TITLES = { pubsub: 'Pub/Sub', firestore: 'Firestore', tasks: 'Cloud Tasks' } as const;

export const DEFAULT_PROJECT = 'demo-project';

/**
 * Returns the name if it is a valid project ID: letters, digits and hyphens, plus the dots and colons of legacy IDs.
 * Otherwise throws an error that starts with `location`.
 */
export function validateProjectId(name: string, location: string): string {
  if (/^[a-z0-9][a-z0-9.:-]*$/i.test(name)) return name;
  throw new Error(
    `${location} is ${JSON.stringify(name)}. Expected: letters, digits, hyphens, dots and colons.`,
  );
}

/**
 * Ports are assigned from the base in this order, even for services that are not started, so each service always gets
 * the same port.
 */
export const LISTENERS = [...SERVICES, 'control'] as const;
type Listener = (typeof LISTENERS)[number];

export type PortOptions = Readonly<Partial<Record<Listener, number>>>;
/** A port of 0 means any free port. */
export type Ports = Readonly<Record<Listener, number>>;

export const DEFAULT_PORT_BASE = 8700;

/**
 * Resolves each listener's port: from `overrides`, else from `portBase`. A `portBase` of 0 means free ports. Throws an
 * error that names an invalid or duplicate port.
 */
export function resolvePorts(overrides: PortOptions = {}, portBase = 0): Ports {
  const listenerByPort = new Map<number, string>();
  const entries = LISTENERS.map((name, index) => {
    const port = overrides[name] ?? (portBase === 0 ? 0 : portBase + index);
    if (!Number.isInteger(port) || port < 0 || port > 65_535) {
      throw new Error(`The ${name} port is ${port}. Expected: an integer from 0 (any free port) to 65535.`);
    }
    const otherListener = listenerByPort.get(port);
    if (port !== 0 && otherListener !== undefined)
      throw new Error(`Port ${port} is assigned to both ${otherListener} and ${name}.`);
    listenerByPort.set(port, name);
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
