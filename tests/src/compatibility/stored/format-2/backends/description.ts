/** Records the Firestore document in which a release's `deploy` stores guarantees.json. It needs Terraform. */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { type Release, writeRecording } from '../recordings.ts';

const HEADER = `project: demo-project
region: europe-west1
alerts: false
`;

const EXISTING_RESOURCES = [
  { name: 'projects/demo-project/topics/sales' },
  { name: 'projects/demo-project/subscriptions/audit', topic: 'projects/demo-project/topics/sales' },
];

/** The config file that each format's release deploys, and the fields that Desk must read from its description. */
export const DEPLOYMENTS: Readonly<Record<number, Readonly<{ config: string; expected: object }>>> = {
  5: {
    config: `${HEADER}republisher: { platform: cloud-run }
functions: { mover: { kind: delay, from: orders, to: due } }
subscribers: { billing: { topic: orders, once: true } }
`,
    expected: {
      alerts: false,
      functions: [
        { consumer: 'mover', kind: 'delay' },
        { consumer: 'billing', kind: 'subscriber' },
      ],
    },
  },
  6: {
    config: `${HEADER}republisher: { platform: cloud-run, queues: 2 }
topics: { sales: { existing: true } }
subscribers:
  audit: { topic: sales, existing: true, once: true }
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  billing-in:
    url: https://billing.example.com/push
    subscribers: [billing]
    env: { HANDLER_TIMEOUT: 30s, ORDER_START: lowest }
`,
    expected: {
      functions: [
        { consumer: 'audit', existing: true },
        { consumer: 'billing', settings: { handlerTimeout: '30s', order: { start: 'lowest' } } },
      ],
      services: { 'billing-in': { proxy: { origin: 'https://billing.example.com' } } },
    },
  },
};

export async function recordDescription(release: Release, checkout: string): Promise<void> {
  const config = DEPLOYMENTS[release.format]?.config;
  if (config === undefined) return;
  const { googleApis } = await import(resolve(checkout, 'terraform/checks/src/google/server.ts'));
  const { userProject } = await import(
    resolve(checkout, 'terraform/checks/src/deploy-command/user-project.ts')
  );
  const apis = await googleApis();
  for (const resource of EXISTING_RESOURCES) apis.resources.set(`pubsub/${resource.name}`, resource);
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  try {
    const { output } = await project.deploy(config, { yes: true });
    const documents = [...apis.resources].filter(([path]) => path.includes('/documents/'));
    assert.equal(documents.length, 1, output);
    writeRecording(release, 'description/pubsub-guarantees.yaml', config);
    writeRecording(release, 'description/documents.json', JSON.stringify(Object.fromEntries(documents)));
  } finally {
    await Promise.all([project.close(), apis.close()]);
  }
}
