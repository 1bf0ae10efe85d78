/** Cloud Run jobs and their executions, as the discovery document `run.v2.json` describes them. */
import type { JsonObject } from '../module.ts';
import { lastPart, listOf, objectOf, type Reply, stringOf } from './call.ts';
import { type Api, type Cloud, OperationFailure, type Request } from './cloud.ts';
import { checkSecretAccess, readyCondition } from './revisions.ts';
import { standardMethod } from './standard-methods.ts';

const jobs: Api = {
  hasOperations: true,
  complete(cloud, fields, { project }) {
    const key = `run/${stringOf(fields['name'])}`;
    const generation = String(Number(cloud.resources.get(key)?.['generation'] ?? 0) + 1);
    const job = { launchStage: 'GA', ...fields, generation };
    cloud.resources.set(key, job);
    let error = checkSecretAccess(cloud, project, objectOf(objectOf(fields['template'])['template']));
    const token = stringOf(fields['runExecutionToken'] ?? fields['startExecutionToken']);
    if (error === undefined && token !== '') {
      const name = executionName(job, token);
      const execution = cloud.resources.get(`run/${name}`) ?? execute(cloud, job, name);
      // With `startExecutionToken`, the job is ready as soon as the execution has started.
      if ('runExecutionToken' in fields) error = errorOf(execution);
    }
    const result = { ...cloud.resources.get(key), terminalCondition: readyCondition(error) };
    if (error === undefined) return { ...result, observedGeneration: generation };
    cloud.resources.set(key, result);
    throw new OperationFailure(error);
  },
};

export function handleJob(cloud: Cloud, request: Request): Reply {
  const job = cloud.resources.get(request.key);
  if (request.action !== 'run' || job === undefined) return standardMethod(cloud, jobs, request);
  const name = executionName(job, String(cloud.nextId()));
  const run = (): JsonObject => {
    const execution = execute(cloud, job, name);
    const error = errorOf(execution);
    if (error !== undefined) throw new OperationFailure(error);
    return execution;
  };
  return cloud.startOperation(request, run, { name });
}

const executionName = ({ name }: JsonObject, suffix: string): string =>
  `${stringOf(name)}/executions/${lastPart(stringOf(name))}-${suffix}`;

const errorOf = ({ conditions }: JsonObject): string | undefined =>
  stringOf(listOf(conditions)[0]?.['message']) || undefined;

/** Runs an execution to its end, and records it on the job. */
function execute(cloud: Cloud, job: JsonObject, name: string): JsonObject {
  const error = cloud.options.runJob?.(job);
  const times = { createTime: cloud.timestamp(), completionTime: cloud.timestamp() };
  const execution = {
    ...objectOf(job['template']),
    ...times,
    name,
    job: lastPart(stringOf(job['name'])),
    conditions: [{ ...readyCondition(error), type: 'Completed' }],
    [error === undefined ? 'succeededCount' : 'failedCount']: 1,
  };
  const completionStatus = error === undefined ? 'EXECUTION_SUCCEEDED' : 'EXECUTION_FAILED';
  cloud.resources.set(`run/${name}`, execution).set(`run/${stringOf(job['name'])}`, {
    ...job,
    executionCount: Number(job['executionCount'] ?? 0) + 1,
    latestCreatedExecution: { ...times, name: lastPart(name), completionStatus },
  });
  return execution;
}
