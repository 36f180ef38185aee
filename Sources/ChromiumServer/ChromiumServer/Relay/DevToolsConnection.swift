import NIOCore
import WebSocket

/// Opens connections to a browser of this machine, up to where frames begin.
enum DevToolsConnection {
  static func open(
    _ address: DevToolsAddress, path: String, on eventLoop: any EventLoop
  ) async throws(BrowserFailure) -> WebSocketChannel {
    // Without an origin, which the browser would refuse.
    let url = WebSocketURL(host: "127.0.0.1", port: address.port, target: path)
    do throws(WebSocketError) {
      return try await WebSocketChannel.open(to: url, on: eventLoop)
    } catch {
      throw BrowserFailure("the browser does not answer: \(error.message)")
    }
  }
}
