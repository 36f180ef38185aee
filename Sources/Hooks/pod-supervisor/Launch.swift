/// What a process that was created before the wait needs in order to start the application.
struct Launch: BitwiseCopyable {
  /// The term of the grant that ended the wait.
  var term: UInt64 = 0
  var fencingToken: UInt64?
  var terminal: Terminal?
}
