/** The formats of the service accounts that pubsub-guarantees.yaml names. */
import { patternFormat } from './key.ts';

export const ACCOUNT_FORMAT = patternFormat(
  '^[a-z0-9-]+@[a-z0-9.-]+\\.gserviceaccount\\.com$',
  'Use the email address of a service account, such as app@my-shop.iam.gserviceaccount.com',
);

export const ACCOUNTS_FORMAT = {
  type: 'array',
  items: {
    ...ACCOUNT_FORMAT,
    errorMessage:
      'Use the lowercase email address of a service account, without "serviceAccount:" or spaces. Write one in each list item, such as [app@my-shop.iam.gserviceaccount.com]',
  },
  errorMessage: 'Use a list of service accounts, such as [app@my-shop.iam.gserviceaccount.com]',
} as const;
