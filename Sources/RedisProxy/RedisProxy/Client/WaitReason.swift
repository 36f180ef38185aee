/// What the proxy waits for before it can send a client's next command. The raw values are metric
/// labels.
///
/// Waiting for replies or for a writable socket needs no case: every flush checks those again.
enum WaitReason: String, CaseIterable {
  case none
  /// The number of clients to fall below `--max-connections`.
  case admission
  /// A Redis connection that many clients use at once.
  case sharedConnection = "shared"
  /// A Redis connection for this client alone, as a transaction or a blocking command needs.
  case dedicatedConnection = "own"
  /// The reply to a request that the proxy sent on the client's behalf.
  case internalRequest = "session"
}
