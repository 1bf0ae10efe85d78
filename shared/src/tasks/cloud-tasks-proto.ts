/**
 * The fields of CreateTask that the task queue sets, as a protobuf.js descriptor. The numbers come from
 * https://github.com/googleapis/googleapis/tree/master/google/cloud/tasks/v2
 */
import type { protobuf } from 'google-gax';

const protoField = (id: number, type: string): protobuf.IField => ({ id, type });
const stringMapField = (id: number): protobuf.IMapField => ({ id, keyType: 'string', type: 'string' });

const V2_DEFINITIONS: Record<string, protobuf.AnyNestedObject> = {
  CloudTasks: {
    methods: { CreateTask: { requestType: 'CreateTaskRequest', responseType: 'Task', comment: '' } },
  },
  CreateTaskRequest: { fields: { parent: protoField(1, 'string'), task: protoField(2, 'Task') } },
  Task: {
    fields: {
      name: protoField(1, 'string'),
      appEngineHttpRequest: protoField(2, 'AppEngineHttpRequest'),
      httpRequest: protoField(3, 'HttpRequest'),
      scheduleTime: protoField(4, 'Timestamp'),
    },
  },
  AppEngineHttpRequest: {
    fields: {
      httpMethod: protoField(1, 'HttpMethod'),
      appEngineRouting: protoField(2, 'AppEngineRouting'),
      relativeUri: protoField(3, 'string'),
      headers: stringMapField(4),
      body: protoField(5, 'bytes'),
    },
  },
  AppEngineRouting: { fields: { service: protoField(1, 'string') } },
  HttpRequest: {
    fields: {
      url: protoField(1, 'string'),
      httpMethod: protoField(2, 'HttpMethod'),
      headers: stringMapField(3),
      body: protoField(4, 'bytes'),
      oidcToken: protoField(6, 'OidcToken'),
    },
  },
  OidcToken: { fields: { serviceAccountEmail: protoField(1, 'string'), audience: protoField(2, 'string') } },
  HttpMethod: { values: { HTTP_METHOD_UNSPECIFIED: 0, POST: 1 } },
  Timestamp: { fields: { seconds: protoField(1, 'int64'), nanos: protoField(2, 'int32') } },
};

export const CREATE_TASK_PROTO: protobuf.INamespace = {
  nested: {
    google: { nested: { cloud: { nested: { tasks: { nested: { v2: { nested: V2_DEFINITIONS } } } } } } },
  },
};
