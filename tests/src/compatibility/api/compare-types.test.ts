import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, it } from 'node:test';
import { API } from 'typescript/unstable/sync';
import { ROOT } from './checkout.ts';
import { TypeComparison } from './compare-types.ts';

const CASES: readonly (readonly [before: string, after: string, breaks: readonly string[]])[] = [
  ['(o: { a?: 1; b?: 1 }) => void', '(o: { a?: 1 }) => void', ['f(o).b removed']],
  ['(o: { a?: 1 }) => void', '(o: { a: 1 }) => void', ['f(o).a is required']],
  ['(o: { a: 1 }) => void', '(o: { a: 1; b: 1 }) => void', ['f(o).b is required']],
  ['(o: { a: 1 }) => void', '(o: { a?: 1; b?: 1 }, more?: 1) => void', []],
  ['(o: string | number) => void', '(o: string) => void', ['f(o) changed']],
  ['(o: "a" | "b") => void', '(o: "a" | "c") => void', ['f(o) lost "b"']],
  ['(o: string) => void', '(o: "a" | "b") => void', ['f(o) changed']],
  ['(a: 1, b?: 1) => void', '(a: 1) => void', ['f(b) removed']],
  ['() => void', '(a: 1) => void', ['f(a) is required']],
  ['(a: Date) => void', '{ (a: { at: Date }): void; (a: Date): void }', []],
  ['() => Promise<{ a: 1; b(): void }[]>', '() => Promise<{ a: 1; c: 1 }[]>', ['f()<0><0>.b removed']],
  ['() => { a: 1 }', '() => { a?: 1 }', ['f().a is optional']],
  ['() => string', '() => string | undefined', ['f() changed']],
  ['() => Date', '() => RegExp', ['f() changed']],
  ['() => "a" | "b"', '() => "a" | "b" | "c"', []],
  ['() => { k: "a" } | { k: "b" }', '() => { k: "a" } | { k: "c" }', ['f()[k="b"] removed']],
  ['() => { k: "a"; x: 1 } | { k: "b" }', '() => { k: "a" } | { k: "b"; x: 1 }', ['f()[k="a"].x removed']],
  ['(on: (m: { a: 1 }) => void) => void', '(on: (m: { b: 1 }) => void) => void', ['f(on)(m).a removed']],
  ['<T>(o: { a: T; b?: T }) => T', '<T>(o: { a: T }) => T', ['f(o).b removed']],
  ['<T>(o: T) => T', '<T extends string>(o: T) => T', ['f(o) changed', 'f() changed']],
  ['(a: 1) => void', '(a: 1) => Missing', ['f() is unresolved']],
];

const [config, source] = [join(ROOT, 'cases.json'), join(ROOT, 'cases.ts')];
const text = CASES.map(
  ([was, is], n) => `declare const was${n}: ${was};\ndeclare const is${n}: ${is};\n`,
).join('');
const files = new Map([
  [
    config,
    JSON.stringify({ compilerOptions: { strict: true, lib: ['es2020'], types: [] }, files: [source] }),
  ],
  [source, text],
]);
const api = new API({
  fs: { readFile: (file) => files.get(file), fileExists: (file) => files.has(file) || undefined },
});
after(() => api.close());
const checker = api.updateSnapshot({ openProjects: [config] }).getProject(config)?.checker;

for (const [n, [was, is, expected]] of CASES.entries()) {
  it(`the API type comparison ${expected.length === 0 ? 'accepts' : 'rejects'} a change from ${was} to ${is}`, () => {
    const [oldType, newType] = ['was', 'is'].map((name) =>
      checker?.getTypeAtPosition(source, text.indexOf(`${name}${n}:`)),
    );
    assert.ok(checker && oldType && newType);
    const found = new TypeComparison(checker).compare(oldType, newType, 'out', 'f');
    assert.deepEqual(
      found.map(([name]) => name),
      expected,
    );
  });
}
