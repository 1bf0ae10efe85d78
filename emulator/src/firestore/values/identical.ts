/**
 * Compares fields bit for bit, to decide whether a write changed its document. This is stricter than Firestore's value
 * equality: 3 differs from 3.0, and 0 from -0.
 */
import type { Fields, Value } from './values.ts';

export function areFieldsIdentical(a: Fields, b: Fields): boolean {
  if (a === b) return true;
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => isIdentical(a[name], b[name]));
}

function isIdentical(a: Value | undefined, b: Value | undefined): boolean {
  if (a === b) return true;
  if (a === undefined || b === undefined) return false;
  switch (a.valueType) {
    case 'nullValue':
      return b.valueType === a.valueType;
    case 'booleanValue':
      return b.valueType === a.valueType && a.booleanValue === b.booleanValue;
    case 'integerValue':
      return b.valueType === a.valueType && a.integerValue === b.integerValue;
    case 'doubleValue':
      return b.valueType === a.valueType && Object.is(a.doubleValue, b.doubleValue);
    case 'timestampValue': {
      if (b.valueType !== a.valueType) return false;
      const [leftValue, rightValue] = [a.timestampValue, b.timestampValue];
      return leftValue.seconds === rightValue.seconds && leftValue.nanos === rightValue.nanos;
    }
    case 'stringValue':
      return b.valueType === a.valueType && a.stringValue === b.stringValue;
    case 'bytesValue':
      return b.valueType === a.valueType && a.bytesValue.equals(b.bytesValue);
    case 'referenceValue':
      return b.valueType === a.valueType && a.referenceValue === b.referenceValue;
    case 'geoPointValue': {
      if (b.valueType !== a.valueType) return false;
      const [leftValue, rightValue] = [a.geoPointValue, b.geoPointValue];
      return (
        Object.is(leftValue.latitude, rightValue.latitude) &&
        Object.is(leftValue.longitude, rightValue.longitude)
      );
    }
    case 'arrayValue': {
      if (b.valueType !== a.valueType) return false;
      const [leftValue, rightValue] = [a.arrayValue.values, b.arrayValue.values];
      return (
        leftValue.length === rightValue.length &&
        leftValue.every((value, i) => isIdentical(value, rightValue[i]))
      );
    }
    case 'mapValue':
      return b.valueType === a.valueType && areFieldsIdentical(a.mapValue.fields, b.mapValue.fields);
  }
}
