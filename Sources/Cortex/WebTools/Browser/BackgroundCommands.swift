import ChromeDevTools
import JSON

/// Sends fire-and-forget commands, such as dismissing a dialog or closing a deallocated page.
struct BackgroundCommands: Sendable {
  private struct Command: Sendable {
    let method: String
    let params: JSONValue?
    let session: String?
  }

  private static let limit = 4096
  private static let timeout = Duration.seconds(10)

  private let stream: AsyncStream<Command>
  private let continuation: AsyncStream<Command>.Continuation

  init() {
    (stream, continuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(Self.limit))
  }

  func add(_ method: String, _ params: JSONValue? = nil, session: String?) {
    continuation.yield(Command(method: method, params: params, session: session))
  }

  /// Sends the queued commands until the task is cancelled.
  func run(with client: CDPClient) async {
    await withDiscardingTaskGroup { group in
      for await command in stream {
        group.addTask {
          // The target may no longer exist.
          _ = try? await client.call(
            command.method, command.params, session: command.session, timeout: Self.timeout)
        }
      }
    }
  }
}
