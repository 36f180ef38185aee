import CLinux
import Glibc
import NIOCore
import NIOPosix

/// Reads a browser's standard error, which carries its DevTools address and its error messages.
final class BrowserStderrHandler: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer

  /// Callbacks, which run on an event loop.
  struct Listener: Sendable {
    var address: @Sendable (DevToolsAddress) -> Void
    var line: @Sendable (String) -> Void
    /// Called at end of file.
    var end: @Sendable () -> Void
  }

  private static let maximumLineBytes = 2048
  /// The prefix of the line that carries the address.
  private static let addressPrefix = "DevTools listening on "

  private let listener: Listener
  private let line: NIOLoopBoundBox<[UInt8]>

  private init(_ listener: Listener, _ eventLoop: any EventLoop) {
    self.listener = listener
    line = NIOLoopBoundBox([], eventLoop: eventLoop)
  }

  /// Opens a pipe and starts to read from it.
  ///
  /// - Returns: The write end, which the caller owns, and the channel of the read end.
  static func open(
    on eventLoop: any EventLoop, _ listener: Listener
  ) async throws -> (descriptor: Int32, channel: any Channel) {
    var ends: [Int32] = [-1, -1]
    guard linux_pipe(&ends) == 0 else {
      throw BrowserError("cannot create a pipe: \(String(cString: strerror(errno)))")
    }
    do {
      let channel = try await NIOPipeBootstrap(group: eventLoop)
        .channelInitializer { channel in
          channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandler(
              BrowserStderrHandler(listener, channel.eventLoop))
          }
        }
        .takingOwnershipOfDescriptor(input: ends[0]).get()
      return (ends[1], channel)
    } catch {
      close(ends[0])
      close(ends[1])
      throw error
    }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    for byte in unwrapInboundIn(data).readableBytesView {
      if byte != UInt8(ascii: "\n") {
        if line.value.count < Self.maximumLineBytes { line.value.append(byte) }
        continue
      }
      let text = String(decoding: line.value, as: UTF8.self)
      line.value.removeAll(keepingCapacity: true)
      if text.hasPrefix(Self.addressPrefix),
        let address = DevToolsAddress(url: text.dropFirst(Self.addressPrefix.count))
      {
        listener.address(address)
      } else if !text.allSatisfy(\.isWhitespace) {
        listener.line(text)
      }
    }
  }

  func channelInactive(context: ChannelHandlerContext) { listener.end() }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    context.close(promise: nil)
  }
}
