import NIOCore
import WebSocket

/// Nobody waits for ever: neither for a sign of life, nor for room.
extension RealtimeRelay {
  func watch() {
    let step = min(times.silence, times.stall)
    timer = client?.after(.nanoseconds(step.nanoseconds / 2)) { [self] in
      check()
      if !isClosing, !isEnding { watch() }
    }
  }

  func noteBlocked() {
    fromClient.note(isBlocked: client?.isWritable == false, at: eventLoop.now)
    fromProvider.note(isBlocked: provider?.isWritable == false, at: eventLoop.now)
  }

  private func check() {
    guard !isClosing else { return }
    let now = eventLoop.now
    if let since = fromClient.blockedSince, since + times.stall <= now {
      return giveUp(.client, "does not read")
    }
    if let since = fromProvider.blockedSince, since + times.stall <= now {
      return giveUp(.server, "does not take what it is sent")
    }
    if fromClient.isDead(mayRead(.client), now, times.silence) {
      return giveUp(.client, "gives no sign of life")
    }
    if fromProvider.isDead(mayRead(.server), now, times.silence) {
      return giveUp(.server, "gives no sign of life")
    }
    // Both answer to whoever sent the frame before: an answer too many means nothing.
    if fromProvider.isOpenForMore, fromClient.isToBeAsked(now, times.silence) {
      client?.write(.webSocketPing(sentBy: .server))
    }
    if fromClient.isOpenForMore, fromProvider.isToBeAsked(now, times.silence) {
      provider?.write(.webSocketPing(sentBy: .client))
    }
    flush()
  }
}

extension RealtimeInbound {
  fileprivate mutating func note(isBlocked: Bool, at now: NIODeadline) {
    if !isBlocked { blockedSince = nil } else if blockedSince == nil { blockedSince = now }
  }

  /// - Parameter isRead: if not, it cannot be heard; and who takes nothing does not hear.
  fileprivate mutating func isDead(
    _ isRead: Bool, _ now: NIODeadline, _ silence: TimeAmount
  ) -> Bool {
    if !isRead || blockedSince != nil { (lastRead, awaitsPong) = (now, false) }
    return awaitsPong && lastRead + silence <= now
  }

  fileprivate mutating func isToBeAsked(_ now: NIODeadline, _ silence: TimeAmount) -> Bool {
    guard !awaitsPong, lastRead + silence <= now else { return false }
    (awaitsPong, lastRead) = (true, now)
    return true
  }
}
