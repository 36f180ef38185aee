/// What a client's next command waits for. The raw values are metric labels.
///
/// Waiting for replies or for a writable socket needs no case: every flush checks those again.
enum WaitReason: String, CaseIterable {
  case none
  /// A free slot under `--max-connections`.
  case admission
  case sharedConnection = "shared"
  case dedicatedConnection = "own"
  /// The reply to a request that the proxy sent on the client's behalf.
  case internalRequest = "session"
}
