import * as Sentry from '@sentry/node';
import { pino } from 'pino';
import type { LogFields } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';

Sentry.init(); // Reads SENTRY_DSN.
const SEVERITIES: Record<string, string> = { trace: 'DEBUG', warn: 'WARNING', fatal: 'CRITICAL' };
const logger = pino({
  formatters: { level: (label, level) => ({ level, severity: SEVERITIES[label] ?? label.toUpperCase() }) },
});

const write =
  (level: 'info' | 'warn' | 'error') =>
  (text: string, fields: LogFields = {}) => {
    logger[level](fields, text);
    const { code: name, error: message, stack_trace: stack } = fields;
    if (stack === undefined) return;
    Sentry.captureException(Object.assign(new Error(), { name, message, stack }), {
      level: level === 'warn' ? 'warning' : level,
      extra: fields,
    });
  };

export const app = guarantees({
  log: { info: write('info'), warn: write('warn'), error: write('error') },
});
