export * from '../../google/grpc-keepalive.ts';
