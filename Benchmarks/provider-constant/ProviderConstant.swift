import NIOCore
import NIOPosix

/// A stateless OpenAI-compatible server with constant responses, for benchmarks. It validates
/// nothing.
///
/// Every POST returns the same chat completion. With `"stream": true` it is streamed, either at a
/// fixed rate or as fast as the client reads. A GET returns a list with one model.
@main
struct ProviderConstant {
  static let usage = """
    usage: provider-constant PORT [--tokens N] [--tokens-per-second R] [--threads N] [--timestamps]

      --tokens N             chunks with content in each stream (20)
      --tokens-per-second R  of each stream; 0, as fast as it is read (0)
      --threads N            event loops (1)
      --timestamps           the content of each chunk is the time at which it was written, in
                             microseconds of CLOCK_MONOTONIC (16 digits), and a space
    """

  static func main() async throws {
    guard let options = Options(CommandLine.arguments.dropFirst()) else { return print(usage) }
    let answers = Answers(options)
    let group = MultiThreadedEventLoopGroup(numberOfThreads: options.threads)
    let server = try await ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 4096)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(ProviderHandler(answers))
        }
      }
      .bind(host: "127.0.0.1", port: options.port).get()
    print("ready")
    try await server.closeFuture.get()
  }
}

struct Options {
  var port = 0
  var tokens = 20
  var tokensPerSecond = 0.0
  var threads = 1
  var timestamps = false

  /// Returns `nil` if the arguments are invalid.
  init?(_ arguments: some Sequence<String>) {
    var rest = Array(arguments)[...]
    while let word = rest.popFirst() {
      switch word {
      case "--timestamps": timestamps = true
      case "--tokens": tokens = rest.popFirst().flatMap { Int($0) } ?? -1
      case "--tokens-per-second": tokensPerSecond = rest.popFirst().flatMap { Double($0) } ?? -1
      case "--threads": threads = rest.popFirst().flatMap { Int($0) } ?? 0
      default: port = Int(word) ?? 0
      }
    }
    guard (1...65_535).contains(port), tokens >= 0, (0...1_000_000).contains(tokensPerSecond),
      (1...64).contains(threads)
    else { return nil }
  }
}
