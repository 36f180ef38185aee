import NIOCore

/// Content that says nothing but that the answer goes on.
struct HTTPKeepAlive {
  let bytes: ByteBuffer
  let interval: TimeAmount
}

extension HTTPConnectionHandler {
  func keepAlive(with bytes: ByteBuffer, every interval: TimeAmount) {
    guard case .streaming = outbound, !isClosed else { return }
    keepAlive = HTTPKeepAlive(bytes: bytes, interval: interval)
    lastContent = .now()
    setKeepAliveTimer()
  }

  func endKeepAlive() {
    keepAlive = nil
    keepAliveTimer?.cancel()
    keepAliveTimer = nil
  }

  /// One timer, which looks only when it fires whether anything was written meanwhile.
  private func setKeepAliveTimer() {
    guard let keepAlive else { return }
    keepAliveTimer = channel.eventLoop.assumeIsolated().scheduleTask(
      deadline: lastContent + keepAlive.interval
    ) { [self] in
      keepAliveTimer = nil
      guard let keepAlive = self.keepAlive, !isClosed else { return }
      // A client that does not read what there is needs no more of it.
      if lastContent + keepAlive.interval <= .now() {
        lastContent = .now()
        if channel.isWritable { try? writeNow(keepAlive.bytes) }
      }
      setKeepAliveTimer()
    }
  }
}
