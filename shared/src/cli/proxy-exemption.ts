/** gRPC proxies even loopback calls, and this shell can have a proxy that the shell of `dev` lacks. */
export function exemptLoopbackFromProxy(): void {
  const { no_grpc_proxy, no_proxy } = process.env;
  // gRPC ignores `no_proxy` once `no_grpc_proxy` is set.
  process.env['no_grpc_proxy'] = [no_grpc_proxy || no_proxy, 'localhost,127.0.0.1,::1']
    .filter(Boolean)
    .join(',');
}
