extension RedisClient {
  /// How long the server holds one `BLPOP` back.
  private static let blockingTime = 3

  /// Calls `body` for every element that is put into a list, and takes it out, until the task is
  /// cancelled.
  ///
  /// On a connection of its own, since waiting blocks one. What comes while that is lost stays in the
  /// list until there is another; a server that refuses the command is asked again every few seconds.
  package func takeAll(from list: String, _ body: @escaping @Sendable () -> Void) async {
    let listener = another()
    await withDiscardingTaskGroup { group in
      group.addTask { await listener.runUntilCancelled() }
      while !Task.isCancelled {
        do throws(RedisError) {
          let reply = try await listener.send(
            RESPCommand("BLPOP", .string(list), .integer(Int64(Self.blockingTime))),
            timeout: .seconds(2 * Self.blockingTime))
          if reply.array != nil { body() }
        } catch {
          // Ends early only by cancellation, which the loop checks.
          try? await Task.sleep(
            for: error.kind.isOfServer ? .seconds(Self.blockingTime) : .milliseconds(200))
        }
      }
      group.cancelAll()
    }
  }
}

extension RedisError.Kind {
  fileprivate var isOfServer: Bool { if case .server = self { true } else { false } }
}
