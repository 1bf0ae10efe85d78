import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { checkConfig } from './index.ts';

const fileWith = (url: string): string =>
  `services: { api: { command: a, env: { A: "${url}", B: { secret: b } } } }\nbuild: { env: { A: "${url}", B: 1 } }`;

for (const url of [
  'amqp://user:hunter2@host',
  'rediss://:hunter2@10.0.0.3:6378',
  'postgres://user:hunter2@localhost.example.com/shop',
  'postgresql://user:hunter2@/shop?host=/cloudsql/my-shop:europe-west1:main',
  'postgresql://user:hunter2@localhost/shop?host=/cloudsql/my-shop:europe-west1:main',
  'postgres://db/shop?user=shop&password=hunter2',
  'mongodb://user:hunter2@localhost:27017,db:27017/shop',
]) {
  test(`${url} is rejected in env and build.env, and the errors do not show its password`, () =>
    assertProblems(
      fileWith(url),
      /^1: A of api has a password(?!.*hunter2).*Use \{ secret: ID \}/,
      /^2: A of build.env has a password(?!.*hunter2)/,
    ));
}

for (const url of [
  'postgres://user:placeholder@localhost:5432/shop',
  'redis://:placeholder@127.0.0.1',
  'postgres://user:placeholder@[::1]:5432/shop',
  'amqp://user@host:5672',
  'https://host:8443/users/ana@example.com',
]) {
  test(`${url} is accepted in env and build.env`, () => checkConfig(load(fileWith(url))));
}
