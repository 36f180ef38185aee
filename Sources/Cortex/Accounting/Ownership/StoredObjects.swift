package import LLMProtocols

/// Lets the ID of something that a provider stores work only for the user who has received it.
///
/// Providers keep the objects of all users in one account, and cannot tell the users apart. So each
/// ID in a response is recorded with its user, its upstream, and the front end that it went through.
package struct StoredObjects: Sendable {
  private static let maximumIDs = 10_000

  let records: OwnershipRecords

  /// Checks the IDs in a request.
  ///
  /// - Returns: The name of the upstream that has the objects, or nil if the request needs none.
  /// - Throws: Status 404 for an ID that is not the caller's, 400 if no one upstream has all objects,
  ///   or 503 if the records cannot be read.
  package func upstream(of ids: [ObjectID], for caller: Caller) async throws(APIError) -> String? {
    guard !ids.isEmpty else { return nil }
    let names = Array(Set(ids.map(\.text)))
    guard names.count <= Self.maximumIDs else {
      throw .invalidRequest("A request may have at most \(Self.maximumIDs) different IDs.")
    }
    guard let results = try? await records.find(names.map { "id:\($0)" }, for: caller.account)
    else {
      if ids.allSatisfy({ $0.use == .label }) { return nil }
      throw .unavailable("The owners of IDs cannot be read, because Redis is unavailable.")
    }
    let found = Dictionary(uniqueKeysWithValues: zip(names, results))
    var upstream: String?
    for id in ids where id.use == .reference || found[id.text] != .unknown {
      let place = found[id.text]?.value?.split(separator: "\t", omittingEmptySubsequences: false)
      guard let place, place.count == 2, caller.frontEnd.map({ $0 == place[0] }) ?? true else {
        throw id.notFound
      }
      guard id.use == .reference else { continue }
      if let upstream, upstream != place[1] {
        throw .invalidRequest(
          "The request uses objects of two upstreams, \(upstream) and \(place[1]). Send the "
            + "content of one in the request.", param: id.param)
      }
      upstream = String(place[1])
    }
    return upstream
  }

  /// Makes the caller an owner of IDs. Call it before the client gets them.
  ///
  /// - Parameter areFiles: Whether they are uploads, which responses then cannot displace.
  package func add(_ ids: [String], at upstream: String, for caller: Caller, areFiles: Bool) async {
    let claim = Ownership.Claim(
      owner: caller.account, kind: areFiles ? "files" : "responses",
      value: "\(caller.frontEnd ?? "")\t\(upstream)")
    await records.add(ids.map { "id:\($0)" }, as: claim)
  }
}
