/** Cloud Run's `builds:submit` and Artifact Registry. A build checks its inputs, and succeeds without running. */
import { createHash } from 'node:crypto';
import { failure, firstParts, invalid, objectOf, type Reply, stringOf } from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';

const IMAGE = /^([\w-]+)-docker\.pkg\.dev\/([^/]+)\/([^/]+)\/([a-z0-9/._-]+):(\w[\w.-]{0,127})$/;

export const artifactRegistry: Api = {
  hasOperations: true,
  complete: (cloud, repository) => ({
    createTime: cloud.timestamp(),
    mode: 'STANDARD_REPOSITORY',
    ...repository,
  }),
};

/** Stores an image and moves its tag to it. */
export function pushImage(resources: Cloud['resources'], taggedUri: string, content: string): void {
  const [, location, project, repository, image = '', tag = ''] = IMAGE.exec(taggedUri) ?? [];
  const prefix = `projects/${project}/locations/${location}/repositories/${repository}/dockerImages/${encodeURIComponent(image)}@`;
  for (const [key, { tags, ...untagged }] of resources) {
    if (key.startsWith(`artifactregistry/${prefix}`) && Array.isArray(tags) && tags.includes(tag))
      resources.set(key, untagged);
  }
  const digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
  const uri = taggedUri.replace(`:${tag}`, `@${digest}`);
  resources.set(`artifactregistry/${prefix}${digest}`, { name: prefix + digest, uri, tags: [tag] });
}

export function submitBuild(cloud: Cloud, { body, path, project }: Request): Reply {
  const { bucket, object } = objectOf(body['storageSource']);
  const [image, serviceAccount] = [stringOf(body['imageUri']), stringOf(body['serviceAccount'])];
  const [, location, imageProject, repository] = IMAGE.exec(image) ?? [];
  if (repository === undefined) return invalid('imageUri must name an image in Artifact Registry.');
  if ('buildpackBuild' in body === 'dockerBuild' in body) return invalid('Set one type of build.');
  if (!stringOf(object).endsWith('.tar.gz')) return invalid('The source must be a .tar.gz file.');
  const variables = Object.keys(objectOf(objectOf(body['buildpackBuild'])['environmentVariables']));
  if (!variables.every((name) => /^[A-Z][A-Z0-9_]*$/.test(name))) return invalid('Use upper-case variables.');
  const missing = [
    `storage/b/${stringOf(bucket)}/o/${stringOf(object)}`,
    `artifactregistry/projects/${imageProject}/locations/${location}/repositories/${repository}`,
    `iam/${serviceAccount}`,
  ].find((key) => !cloud.resources.has(key));
  if (missing !== undefined) return failure(400, 'FAILED_PRECONDITION', `${missing} does not exist.`);

  const id = String(cloud.nextId());
  const name = `${firstParts(path, 4)}/builds/${id}`;
  const logUrl = `https://console.cloud.google.com/cloud-build/builds/${id}?project=${project}`;
  const build = { name, id, projectId: project, logUrl, serviceAccount, images: [image] };
  cloud.resources.set(`cloudbuild/${name}`, { ...build, status: 'SUCCESS' });
  pushImage(cloud.resources, image, name);
  const metadata = { build: { ...build, status: 'QUEUED' } };
  return [200, { buildOperation: { name: `operations/build/${project}/${id}`, metadata } }];
}
