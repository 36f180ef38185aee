import Testing

/// The tests that every lock store and every semaphore store must pass.
///
/// They are nested in one suite, and so run in one process, to share one kube-apiserver.
@Suite(.sharedAPIServer, SharedLeaseStores()) enum StoreContractTests {}
