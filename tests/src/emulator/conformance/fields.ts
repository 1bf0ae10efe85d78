/**
 * Generates the tables of emulator/fields.md, which say how the emulators treat each API field. Methods, messages and
 * fields come from the protobuf descriptors, and their classifications come from the existing page. A field that a
 * newer client adds is listed as undecided until you move it to another column.
 */
import protobuf from 'protobufjs';
import { kindOf } from '../../../../emulator/src/edge/proto-json.ts';
import { definitionOf } from '../../../../emulator/src/edge/protos.ts';
import { type Service, SERVICES, SERVICE_TITLES } from '../../../../emulator/src/services.ts';

export const FIELDS_PAGE = new URL('../../../../emulator/fields.md', import.meta.url);

const VERDICTS = ['honoured', 'given back', 'ignored', 'never set', 'refused', 'undecided'] as const;
type Verdict = (typeof VERDICTS)[number];
type Verdicts = ReadonlyMap<string, Verdict>;

/**
 * Returns the classifications keyed by `SERVICE MESSAGE.field`, such as `Pub/Sub Topic.labels`. Methods are listed as
 * fields of `methods`.
 */
export function verdictsIn(page: string): Verdicts {
  const verdicts = new Map<string, Verdict>();
  let title = '';
  for (const line of page.split('\n')) {
    if (line.startsWith('## ')) title = line.slice(3);
    if (!line.startsWith('| `')) continue;
    const [, [message] = [], ...cells] = line.split('|').map((cell) => cell.match(/[\w.]+/g) ?? []);
    for (const [column, verdict] of VERDICTS.entries()) {
      for (const field of cells[column] ?? []) verdicts.set(`${title} ${message}.${field}`, verdict);
    }
  }
  return verdicts;
}

/** Returns the page with regenerated tables. The text before the tables is kept. */
export function regenerateFields(page: string): string {
  const verdicts = verdictsIn(page);
  return [page.split('\n## ', 1)[0], ...SERVICES.map((service) => tableOf(service, verdicts))].join('\n');
}

function tableOf(service: Service, verdicts: Verdicts): string {
  const rows = new Map<string, string>();
  const row = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

  /**
   * Adds the table row for one protobuf message. Returns the fields or methods whose nested message types need rows of
   * their own. The classification of any other field also applies to everything nested in it.
   */
  function add<Member extends { name: string }>(
    message: string,
    members: readonly Member[],
  ): readonly Member[] {
    const groups = Map.groupBy(
      members,
      ({ name }) => verdicts.get(`${SERVICE_TITLES[service]} ${message}.${name}`) ?? 'undecided',
    );
    const cells = VERDICTS.map((verdict) => (groups.get(verdict) ?? []).map(({ name }) => name).join(', '));
    rows.set(message, row([`\`${message}\``, ...cells]));
    return (['honoured', 'given back', 'undecided'] as const).flatMap((verdict) => groups.get(verdict) ?? []);
  }

  function visit({ fullName, fieldsArray }: protobuf.Type): void {
    const message = fullName.replace(/^[a-z0-9.]+/, '');
    if (rows.has(message) || fieldsArray.length === 0) return;
    for (const field of add(message, fieldsArray)) {
      if (field.resolvedType instanceof protobuf.Type && kindOf(field) === 'message')
        visit(field.resolvedType);
    }
  }

  const methods = Object.entries(definitionOf(service)).map(([name, rpc]) => ({ name, ...rpc }));
  for (const { request, response } of add('methods', methods)) [request, response].forEach(visit);
  const head = ['message', ...VERDICTS];
  return [
    `## ${SERVICE_TITLES[service]}`,
    '',
    row(head),
    row(head.map(() => '---')),
    ...rows.values(),
    '',
  ].join('\n');
}
