import NIOCore

/// Tracks whether one client runs `MONITOR`, during which all reads must go to the primary.
struct MonitorMode {
  private enum State { case off, requested, on }

  private let registry: ClientRegistry
  private var state = State.off

  init(_ registry: ClientRegistry) { self.registry = registry }

  mutating func commandSent() {
    guard state == .off else { return }
    state = .requested
    registry.addMonitors(1)
  }

  /// Learns from the server's first bytes whether it has accepted the command.
  mutating func receive(_ bytes: ByteBuffer) {
    guard state == .requested else { return }
    if bytes.readableBytesView.first == UInt8(ascii: "-") { end() } else { state = .on }
  }

  mutating func end() {
    if exchange(&state, with: .off) != .off { registry.addMonitors(-1) }
  }
}
