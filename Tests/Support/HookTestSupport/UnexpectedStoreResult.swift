/// A store did not grant, extend or refuse as a test had arranged.
struct UnexpectedStoreResult: Error {}
