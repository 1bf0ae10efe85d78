/**
 * Evaluates the validations of the modules below `stack` for many packaged config files in one Terraform run, without a
 * provider.
 *
 * A normal plan cannot do this, because a failed validation stops the plan and does not name its module instance. So
 * this file copies the modules without their resources. It turns every validation, precondition and `check` block into
 * an entry of the output `verdict`. The copies keep the original expressions, and the arguments that the stack passes
 * to the guarantee module.
 */
import { cp, mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { blocksOf, type Json, type JsonObject, type Module, readModule, textOf } from '../module.ts';
import { outputOf } from '../plans.ts';
import type { Terraform } from '../terraform.ts';
import { writeResolved } from '../write-resolved.ts';
import type { Verdict } from './verdict.ts';

const QUEUES = 'projects/my-shop/locations/europe-west1/queues';

/** Fake outputs for the stack's other modules, which only create resources. */
const NEIGHBORS = {
  project: [{ build_account: null, bucket: { name: 'sources' } }],
  store: { firestore: {} },
  created_postgres: [{ postgres: { url_secret: 'postgres-url' } }],
  created_redis: [{ secrets: { url_secret: 'redis-url' } }],
  desk: [{ push: { url: 'https://desk.example', service_account: 'desk-worker-push' } }],
  queues: [{ ids: { delay: `${QUEUES}/delay` } }],
  wake_queue: [{ id: `${QUEUES}/wake` }],
  republisher: [
    {
      target: { app_engine_service: 'republisher' },
      returns: { member: 'republisher', topics: '${formatlist("%s-return", local.returning_functions)}' },
    },
  ],
};
const NEIGHBOR = new RegExp(`module\\.(?=(${Object.keys(NEIGHBORS).join('|')})\\b)`, 'g');

/** Returns Terraform's errors and warnings for each YAML text. The loader must accept the texts. */
export async function inTerraform(there: Terraform, texts: readonly string[]): Promise<readonly Verdict[]> {
  const root = join(there.folder, 'agreement');
  await copyChecks(join(there.folder, 'modules'), root, 'stack');
  await writeFile(join(root, 'texts.json'), JSON.stringify(texts));
  const configFile = join(there.folder, 'pubsub-guarantees.yaml');
  for (const [index, text] of texts.entries()) {
    const packages = join(root, 'packages', String(index));
    await cp(join(there.folder, '../build'), packages, { recursive: true });
    await writeFile(configFile, text);
    await writeResolved(configFile, packages);
  }
  const files = {
    source: './stack',
    for_each: '${{ for index, text in jsondecode(file("texts.json")) : index => text }}',
    config: '${yamldecode(each.value)}',
    project_number: '123',
    packages: 'packages/${each.key}',
  };
  const verdicts = { value: '${{ for index, file in module.files : index => file.verdict }}' };
  await writeFile(join(root, 'main.tf.json'), JSON.stringify({ module: { files }, output: { verdicts } }));
  outputOf(await there.run('agreement', 'get', '-no-color'));
  outputOf(await there.run('agreement', 'plan', '-no-color', '-out=plan.out'));
  const { planned_values: planned } = JSON.parse(
    outputOf(await there.run('agreement', 'show', '-json', 'plan.out')),
  ) as { planned_values: { outputs: { verdicts: { value: Record<string, Verdict> } } } };
  return Object.values(planned.outputs.verdicts.value);
}

/**
 * Copies a Terraform module and the modules that it calls. Each copy has no resources, and reports its validation
 * results in the output `verdict`.
 */
async function copyChecks(from: string, to: string, name: string): Promise<void> {
  const module = await readModule(join(from, name), name);
  const calls = [...module.calls].filter(([call]) => name !== 'stack' || /^(config|functions)$/.test(call));
  for (const [, { source }] of calls) await copyChecks(from, to, join(name, textOf(source)));
  await mkdir(join(to, name), { recursive: true });
  for (const file of await readdir(module.folder)) {
    if (file.endsWith('.json')) await cp(join(module.folder, file), join(to, name, file));
  }
  const blocks = {
    variable: mapValues(module.variables, ({ validation: _validation, type, ...rest }) => ({
      ...rest,
      type: unwrap(type),
    })),
    ...(calls.length > 0 && { module: mapValues(calls, withoutDependencies) }),
  };
  const outputs = {
    ...(module.resources.length === 0 && mapValues(module.outputs, ({ value = null }) => value)),
    verdict: verdictOf(module, calls),
  };
  const withFakeNeighbors = (text: string): string => text.replaceAll(NEIGHBOR, 'local.neighbors.');
  const locals = usedLocals(
    withFakeNeighbors(JSON.stringify([blocks, outputs])),
    new Map([...module.locals, ['neighbors', NEIGHBORS]]),
  );
  // Terraform parses an expression in a JSON file again for each module instance, so the long expressions are in HCL.
  const expressions = [
    ...Object.entries(locals).map(([key, value]) => `locals {\n${key} = ${toHcl(value)}\n}\n`),
    ...Object.entries(outputs).map(([key, value]) => `output "${key}" {\nvalue = ${toHcl(value)}\n}\n`),
  ];
  await writeFile(join(to, name, 'main.tf.json'), withFakeNeighbors(JSON.stringify(blocks)));
  await writeFile(join(to, name, 'expressions.tf'), withFakeNeighbors(expressions.join('')));
}

/** Converts a parsed value back to HCL. A string with interpolations must have no quote or newline outside them. */
function toHcl(value: Json): string {
  if (typeof value === 'string' && value.includes('${')) return `"${value}"`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(toHcl).join(', ')}]`;
  const entries = Object.entries(value).map(([key, each]) => `${toHcl(key)} = ${toHcl(each)}`);
  return `{ ${entries.join(', ')} }`;
}

const withoutDependencies = ({ depends_on: _dependencies, ...call }: JsonObject): JsonObject => call;

function verdictOf(module: Module, calls: readonly (readonly [string, JsonObject])[]): JsonObject {
  const preconditions = module.resources.flatMap(({ body }) =>
    blocksOf(body, 'lifecycle')
      .flatMap((lifecycle) => blocksOf(lifecycle, 'precondition'))
      .map((block) => ({ ...block, for_each: body['for_each'] ?? null })),
  );
  const conditions = {
    errors: [
      ...[...module.variables.values()].flatMap((variable) => blocksOf(variable, 'validation')),
      ...[...module.outputs.values()].flatMap((block) => blocksOf(block, 'precondition')),
      ...preconditions,
    ],
    warnings: [...module.checks.values()].flatMap((check) => blocksOf(check, 'assert')),
  };
  return mapValues(Object.entries(conditions), (blocks, kind) => {
    const own = blocks.map(messageIfViolated);
    const called = calls.map(([call, { for_each: each }]) =>
      each === undefined ? `module.${call}[*].verdict.${kind}` : `values(module.${call})[*].verdict.${kind}`,
    );
    return `\${compact(flatten([${[...own, ...called].join(', ')}]))}`;
  });
}

/** A precondition that uses `each` is evaluated for every instance of its resource. */
function messageIfViolated({ condition, error_message: message, for_each: instances }: JsonObject): string {
  const expression = `(${unwrap(condition)}) ? "" : ${asExpression(textOf(message))}`;
  if (!instances || !/\beach\.(key|value)\b/.test(expression)) return expression;
  return `[for each in [for key, value in ${unwrap(instances)} : { key = key, value = value }] : ${expression}]`;
}

/** Returns the locals that a text refers to, directly or through other locals. */
function usedLocals(text: string, locals: Module['locals']): JsonObject {
  const namesIn = (source: string): string[] => source.match(/(?<=\blocal\.)\w+/g) ?? [];
  // A Set's iterator also visits the entries that the loop adds.
  const used = new Set(namesIn(text));
  for (const name of used) for (const next of namesIn(JSON.stringify(locals.get(name)))) used.add(next);
  return Object.fromEntries([...locals].filter(([name]) => used.has(name)));
}

/** Removes the `${…}` that the HCL parser puts around an expression. */
const unwrap = (value: JsonObject[string] | undefined): string =>
  textOf(value).replace(/^\$\{(.*)\}$/s, '$1');

/**
 * Converts a parsed string template back to an HCL expression. A template with interpolations becomes a heredoc,
 * because the parser unescapes its literal parts but not its expressions.
 */
const asExpression = (template: string): string =>
  template.includes('${') ? `<<TEXT\n${template}\nTEXT\n` : JSON.stringify(template);

const mapValues = <Value>(
  entries: Iterable<readonly [string, Value]>,
  map: (value: Value, key: string) => JsonObject[string],
): JsonObject => Object.fromEntries([...entries].map(([key, value]) => [key, map(value, key)]));
