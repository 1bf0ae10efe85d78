/**
 * Finds breaking changes between two versions of a type. Plain assignability is not enough: it accepts a dropped option
 * and rejects an added error code. So this module walks both types member by member, and uses the compiler only for the
 * leaves.
 */
import { isTypeAliasDeclaration } from 'typescript/unstable/ast/is';
import {
  type Checker,
  ObjectFlags,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Symbol as TypeSymbol,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync';

/** Maps a stable name for each breaking change to its explanation. */
export type Breaks = ReadonlyMap<string, string>;

/** A program supplies a value (`in`), receives it (`out`), or only refers to its type (`named`). */
type Flow = 'in' | 'out' | 'named';

/**
 * A list of breaking changes. Each path is relative to the compared type, unless it starts with the name of a released
 * type.
 */
type Found = readonly (readonly [path: string, detail: string])[];

const REVERSED = { in: 'out', out: 'in', named: 'named' } as const;
const NULLISH = TypeFlags.Undefined | TypeFlags.Null | TypeFlags.Void;
const NAMED = SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class;
const GENERIC =
  TypeFlags.TypeParameter |
  TypeFlags.Conditional |
  TypeFlags.IndexedAccess |
  TypeFlags.Index |
  TypeFlags.Substitution;

/** Limits the recursion, because a generic method can return a new instantiation of its own type at every level. */
const MAX_DEPTH = 24;

const isRelative = (path: string): boolean => !/^\w/.test(path);
const under = (prefix: string, found: Found): Found =>
  found.map(([path, detail]) => [isRelative(path) ? prefix + path : path, detail]);
const fewest = (trials: readonly Found[]): Found | undefined =>
  trials.toSorted((a, b) => a.length - b.length)[0];
const membersOf = (type: Type): readonly Type[] => (type.isUnionType() ? type.getTypes() : [type]);
const isOptional = (property: TypeSymbol): boolean => (property.flags & SymbolFlags.Optional) !== 0;
const isDependency = (symbol: TypeSymbol | undefined): boolean =>
  symbol?.declarations[0]?.path.includes('/node_modules/') ?? false;
const isGeneric = (type: Type): boolean =>
  type.isIntersectionType() && !isStructured(type)
    ? type.getTypes().some(isGeneric)
    : (type.flags & GENERIC) !== 0;
const isStructured = (type: Type): boolean =>
  type.isObjectType() ||
  (type.isIntersectionType() && type.getTypes().every((part) => !(part.flags & TypeFlags.Primitive)));

/** A class or interface of the language or of a dependency, such as `Promise` or `Firestore`. */
const isForeign = (type: Type): boolean =>
  type.isObjectType() &&
  (type.objectFlags & (ObjectFlags.ClassOrInterface | ObjectFlags.Reference)) !== 0 &&
  isDependency(type.getSymbol());

/** Returns the name under which a release declares a type, or an empty string. */
function releasedName(type: Type): string {
  const alias = type.getAliasSymbol();
  if (alias?.name === 'Readonly') {
    // The compiler does not keep the alias name of `type Name = Readonly<{ … }>`.
    const literal = type.getAliasTypeArguments()[0]?.getSymbol()?.declarations[0]?.resolve();
    const declaration = literal?.parent.parent;
    return declaration && isTypeAliasDeclaration(declaration) ? declaration.name.text : '';
  }
  const symbol = alias ?? type.getSymbol();
  return symbol && symbol.flags & NAMED && !isDependency(symbol) ? symbol.name : '';
}

export class TypeComparison {
  readonly #checker: Checker;
  readonly #results = new Map<string, Found>();
  readonly #properties = new Map<number, ReadonlyMap<string, Readonly<{ type: Type; optional: boolean }>>>();
  #depth = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /**
   * Returns the breaking changes from `before` to `after`. Each is named after the nearest released type that contains
   * it, or after `name` if there is none.
   */
  compare(before: Type, after: Type, flow: Flow, name: string): Found {
    if (before.id === after.id || this.#depth > MAX_DEPTH) return [];
    const key = `${before.id} ${after.id} ${flow}`;
    let found = this.#results.get(key);
    if (found === undefined) {
      this.#results.set(key, []);
      this.#depth += 1;
      found = [...new Map(this.#unions(before, after, flow))];
      this.#depth -= 1;
      // If a whole type was replaced, the break is named after the place that uses the type.
      found = found.flatMap((one) => (one[0] === ' changed' ? [one] : under(releasedName(before), [one])));
      this.#results.set(key, found);
    }
    return under(name, found);
  }

  #unions(before: Type, after: Type, flow: Flow): Found {
    const checker = this.#checker;
    if (before.isErrorType() || after.isErrorType())
      return [[' is unresolved', 'the compiler cannot resolve it']];
    if (before.isTypeParameter() && after.isTypeParameter()) {
      const [was, is] = [before, after].map(
        (type) => checker.getConstraintOfTypeParameter(type) ?? checker.getUnknownType(),
      );
      return was && is ? this.compare(was, is, 'in', '') : [];
    }
    const [olds, news] = [membersOf(before), membersOf(after)];
    if (flow !== 'in' && before.flags & (TypeFlags.Void | TypeFlags.AnyOrUnknown)) return [];
    if (flow !== 'out' && after.flags & TypeFlags.AnyOrUnknown) return [];
    const changed = (): Found => this.#changed(before, after);
    const found = olds.flatMap((old): Found => {
      // Accepts any generic type as a match, because the compiler cannot compare the type parameters of two different
      // declarations.
      if (isGeneric(old)) return news.some(isGeneric) ? [] : changed();
      if (isStructured(old)) {
        const tag = this.#tagOf(old);
        const candidates = news.filter(
          (type) => isStructured(type) && (olds.length === 1 || this.#hasTag(type, tag)),
        );
        const trials = candidates.map((type) =>
          olds.length + news.length === 2
            ? this.#objects(old, type, flow)
            : this.compare(old, type, flow, ''),
        );
        if (tag === undefined || olds.length === 1) return fewest(trials) ?? changed();
        const variant = `${tag.name}=${checker.typeToString(tag.type)}`;
        return under(`[${variant}]`, fewest(trials) ?? [[' removed', 'the union lost this variant']]);
      }
      if (checker.isTypeAssignableTo(old, after) || (flow !== 'in' && old.flags & NULLISH)) return [];
      if (old.isLiteralType() && olds.length > 1) return [[` lost ${checker.typeToString(old)}`, 'removed']];
      return flow !== 'in' && news.some((type) => checker.isTypeAssignableTo(type, old)) ? [] : changed();
    });
    // A returned type may gain literals and object variants. Any other addition, such as `undefined`, is a breaking
    // change.
    const isWidened = (type: Type): boolean =>
      !isStructured(type) &&
      !type.isLiteralType() &&
      !isGeneric(type) &&
      !checker.isTypeAssignableTo(type, before);
    return flow === 'out' && news.some(isWidened) ? [...found, ...changed()] : found;
  }

  #changed(before: Type, after: Type): Found {
    return [
      [' changed', `${this.#checker.typeToString(before)} became ${this.#checker.typeToString(after)}`],
    ];
  }

  /** Returns the discriminant property of a union variant, such as `kind: 'ack'`. */
  #tagOf(type: Type): Readonly<{ name: string; type: Type }> | undefined {
    if (isForeign(type)) return undefined;
    const tag = [...this.#propertiesOf(type)].find(([, property]) => property.type.isLiteralType());
    return tag && { name: tag[0], type: tag[1].type };
  }

  #hasTag(type: Type, tag: Readonly<{ name: string; type: Type }> | undefined): boolean {
    if (tag === undefined) return true;
    const property = this.#propertiesOf(type).get(tag.name);
    return property !== undefined && this.#checker.isTypeAssignableTo(tag.type, property.type);
  }

  #objects(before: Type, after: Type, flow: Flow): Found {
    const checker = this.#checker;
    const isList = (type: Type): boolean => checker.isArrayType(type) || checker.isTupleType(type);
    if (before.isTypeReference() && after.isTypeReference()) {
      const isSameContainer = isForeign(before) && before.getTarget().id === after.getTarget().id;
      if (isSameContainer || (isList(before) && isList(after))) {
        const news = checker.getTypeArguments(after);
        return checker.getTypeArguments(before).flatMap((old, index) => {
          const type = news[checker.isArrayType(after) ? 0 : index];
          if (old.isTypeParameter() && old.isThisType) return [];
          return type
            ? this.compare(old, type, flow, `<${index}>`)
            : [[`<${index}> removed`, 'removed'] as const];
        });
      }
    }
    if (isForeign(before) || isForeign(after)) {
      if (
        flow === 'in' ? checker.isTypeAssignableTo(before, after) : checker.isTypeAssignableTo(after, before)
      )
        return [];
      if (isForeign(before)) return this.#changed(before, after);
    }
    return [
      ...this.#members(before, after, flow),
      ...[SignatureKind.Call, SignatureKind.Construct].flatMap((kind) => {
        const overloads = checker.getSignaturesOfType(after, kind);
        return checker
          .getSignaturesOfType(before, kind)
          .flatMap(
            (old) =>
              fewest(overloads.map((one) => this.#signatures(old, one, flow))) ?? [
                ['() removed', 'not callable'] as const,
              ],
          );
      }),
      ...checker.getIndexInfosOfType(before).flatMap((old): Found => {
        const index = checker
          .getIndexInfosOfType(after)
          .find(({ keyType }) => checker.isTypeAssignableTo(old.keyType, keyType));
        return index
          ? this.compare(old.valueType, index.valueType, flow, '[]')
          : [['[] removed', 'no index signature']];
      }),
    ];
  }

  #members(before: Type, after: Type, flow: Flow): Found {
    const [olds, news] = [this.#propertiesOf(before), this.#propertiesOf(after)];
    const kept = [...olds].flatMap(([name, old]): Found => {
      const property = news.get(name);
      if (property === undefined) return [[`.${name} removed`, 'removed']];
      if (flow === 'out' && property.optional && !old.optional)
        return [[`.${name} is optional`, 'may be absent']];
      if (flow === 'in' && old.optional && !property.optional)
        return [[`.${name} is required`, 'was optional']];
      return this.compare(old.type, property.type, flow, `.${name}`);
    });
    const required = [...news].filter(
      ([name, { optional }]) => flow === 'in' && !optional && !olds.has(name),
    );
    return [
      ...kept,
      ...required.map(([name]) => [`.${name} is required`, 'is new and not optional'] as const),
    ];
  }

  #propertiesOf(type: Type): ReadonlyMap<string, Readonly<{ type: Type; optional: boolean }>> {
    const known = this.#properties.get(type.id);
    if (known !== undefined) return known;
    const symbols = this.#checker
      .getPropertiesOfType(type)
      .filter(({ name }) => !name.includes('#') && name !== 'prototype');
    const types = symbols.length === 0 ? [] : this.#checker.getTypeOfSymbol(symbols);
    const properties = new Map(
      symbols.map((symbol, index) => [
        // The name of a symbol-keyed property ends in an ID that differs between declarations.
        symbol.name.replace(/^.*@(\w+)@\d+$/, '[$1]'),
        { type: types[index] ?? this.#checker.getUnknownType(), optional: isOptional(symbol) },
      ]),
    );
    this.#properties.set(type.id, properties);
    return properties;
  }

  #signatures(before: Signature, after: Signature, flow: Flow): Found {
    const checker = this.#checker;
    const [olds, news] = [before.getParameters(), after.getParameters()];
    const parameters = olds.flatMap(({ name }, index): Found => {
      if (index >= news.length && !after.hasRestParameter) return [[`(${name}) removed`, 'removed']];
      const [old, type] = [checker.getParameterType(before, index), checker.getParameterType(after, index)];
      return old && type ? this.compare(old, type, REVERSED[flow], `(${name})`) : [];
    });
    const added = news.slice(olds.length, after.hasRestParameter ? -1 : undefined).filter((_, offset) => {
      const type = checker.getParameterType(after, olds.length + offset);
      return (
        flow === 'out' && type !== undefined && !checker.isTypeAssignableTo(checker.getUndefinedType(), type)
      );
    });
    const [old, type] = [checker.getReturnTypeOfSignature(before), checker.getReturnTypeOfSignature(after)];
    return [
      ...parameters,
      ...added.map(({ name }) => [`(${name}) is required`, 'is new and not optional'] as const),
      ...(old && type ? this.compare(old, type, flow, '()') : []),
    ];
  }
}
