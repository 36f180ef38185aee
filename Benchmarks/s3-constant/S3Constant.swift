import NIOCore
import NIOHTTP1
import NIOPosix

/// A fast, stateless fake S3 server for benchmarks. It validates nothing.
///
/// Usage: `s3-constant PORT [small|large]`
///
/// `small` returns the same 1 KiB object for every request without a body. `large` serves 1 GiB
/// objects and accepts uploads, including multipart uploads.
@main
struct S3Constant {
  static func main() async throws {
    let arguments = CommandLine.arguments.dropFirst()
    let kind = arguments.count > 1 ? arguments.last : "small"
    guard let port = arguments.first.flatMap({ Int($0) }), ["small", "large"].contains(kind) else {
      print("usage: s3-constant PORT [small|large]")
      return
    }
    let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup(numberOfThreads: 1))
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          if kind == "small" { return try pipeline.addHandler(SmallObjects()) }
          try pipeline.configureHTTPServerPipeline()
          try pipeline.addHandler(LargeObjects())
        }
      }
      .bind(host: "127.0.0.1", port: port).get()
    print("ready")
    try await server.closeFuture.get()
  }
}
