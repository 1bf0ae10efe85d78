/**
 * The fields of CreateTask that the task queue sets, as a protobuf.js descriptor. The numbers come from
 * https://github.com/googleapis/googleapis/tree/master/google/cloud/tasks/v2
 */
import type { protobuf } from 'google-gax';

const field = (id: number, type: string): protobuf.IField => ({ id, type });
const stringMap = (id: number): protobuf.IMapField => ({ id, keyType: 'string', type: 'string' });

const V2: Record<string, protobuf.AnyNestedObject> = {
  CloudTasks: {
    methods: { CreateTask: { requestType: 'CreateTaskRequest', responseType: 'Task', comment: '' } },
  },
  CreateTaskRequest: { fields: { parent: field(1, 'string'), task: field(2, 'Task') } },
  Task: {
    fields: {
      name: field(1, 'string'),
      appEngineHttpRequest: field(2, 'AppEngineHttpRequest'),
      httpRequest: field(3, 'HttpRequest'),
      scheduleTime: field(4, 'Timestamp'),
    },
  },
  AppEngineHttpRequest: {
    fields: {
      httpMethod: field(1, 'HttpMethod'),
      appEngineRouting: field(2, 'AppEngineRouting'),
      relativeUri: field(3, 'string'),
      headers: stringMap(4),
      body: field(5, 'bytes'),
    },
  },
  AppEngineRouting: { fields: { service: field(1, 'string') } },
  HttpRequest: {
    fields: {
      url: field(1, 'string'),
      httpMethod: field(2, 'HttpMethod'),
      headers: stringMap(3),
      body: field(4, 'bytes'),
      oidcToken: field(6, 'OidcToken'),
    },
  },
  OidcToken: { fields: { serviceAccountEmail: field(1, 'string'), audience: field(2, 'string') } },
  HttpMethod: { values: { HTTP_METHOD_UNSPECIFIED: 0, POST: 1 } },
  Timestamp: { fields: { seconds: field(1, 'int64'), nanos: field(2, 'int32') } },
};

export const CREATE_TASK_PROTO: protobuf.INamespace = {
  nested: { google: { nested: { cloud: { nested: { tasks: { nested: { v2: { nested: V2 } } } } } } } },
};
