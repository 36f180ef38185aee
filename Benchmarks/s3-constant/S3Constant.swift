import NIOCore
import NIOPosix

/// A fast, stateless fake S3 server for benchmarks. It validates nothing.
///
/// It returns the same 1 KiB object for every request without a body.
///
/// Usage: `s3-constant PORT`
@main
struct S3Constant {
  static func main() async throws {
    guard let port = CommandLine.arguments.dropFirst().first.flatMap({ Int($0) }) else {
      print("usage: s3-constant PORT")
      return
    }
    let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup(numberOfThreads: 1))
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(SmallObjects())
        }
      }
      .bind(host: "127.0.0.1", port: port).get()
    print("ready")
    try await server.closeFuture.get()
  }
}
