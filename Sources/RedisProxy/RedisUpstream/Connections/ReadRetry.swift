import NIOCore

/// Sends the in-flight reads of a lost replica connection to another replica, or to the primary.
///
/// A read is retried once, so that a command that brings a server down does not reach all of them.
/// A client whose reads cannot be retried sees a lost connection.
final class ReadRetry {
  /// Consecutive reads of one client.
  private struct Run {
    let client: any UpstreamClient
    let entry: ExpectedReply
    let commands: [ByteBuffer]
  }

  private let lost: UpstreamConnection
  private var runs: [Run] = []

  /// - Parameter isMidReply: Whether part of the first reply has already been passed on.
  init(
    lost: UpstreamConnection, expected: CircularBuffer<ExpectedReply>, reads: InFlightReads,
    isMidReply: Bool
  ) {
    self.lost = lost
    var reads = reads
    for (index, entry) in expected.enumerated() {
      guard let client = entry.client else { continue }
      let commands = reads.take(entry.count)
      guard !client.isClosed else { continue }
      if let commands, !(isMidReply && index == 0) {
        runs.append(Run(client: client, entry: entry, commands: commands))
      } else {
        entry.fail(in: lost.manager)
      }
    }
  }

  /// Opens a new connection for the reads, so that they keep their order among each client's replies.
  func start() {
    guard !runs.isEmpty else { return }
    let connector = lost.manager.connector
    connector.open(lost.key, avoiding: [lost.address]) { [self] result in
      if case .success(let upstream) = result { return resend(on: upstream) }
      connector.open(lost.key.with(.primary)) { [self] result in
        if case .success(let upstream) = result { return resend(on: upstream) }
        // The replica may only have closed the connection.
        connector.open(lost.key) { [self] result in
          if case .success(let upstream) = result { return resend(on: upstream) }
          for run in runs { run.entry.fail(in: lost.manager) }
        }
      }
    }
  }

  private func resend(on upstream: UpstreamConnection) {
    upstream.retriesReads = false
    for run in runs where run.client.isActive {
      guard run.client.moveReads(from: lost, to: upstream) else {
        run.entry.fail(in: lost.manager)
        continue
      }
      for (index, command) in run.commands.enumerated() {
        upstream.send(
          command, of: run.client, continuesRun: index > 0, dropsReply: run.entry.dropsReply,
          now: run.entry.sentAt)
      }
      lost.manager.metrics.retriedReads += run.commands.count
    }
    guard !upstream.isIdle else { return upstream.close() }
    upstream.retire()
    lost.manager.pool(upstream.key).shared.add(upstream)
  }
}
