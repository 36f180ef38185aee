import Core
package import LLMProtocols
package import Providers

/// Lets the ID of something that a provider stores work only for the user who has received it, and finds its place.
///
/// Providers keep the objects of all users in one account, and cannot tell the users apart. So each
/// ID in a response is recorded with its user, its placement, and the front end that it went through.
package struct StoredObjects: Sendable {
  /// What a user has made. No kind can displace another from the records.
  package enum Kind: String, Sendable { case files, responses, reasoning }

  private static let maximumIDs = 10_000
  /// For how many seconds a file draws new conversations, which are otherwise balanced.
  private static let attractionTime = 3600

  let records: OwnershipRecords
  /// With only one user, an unknown ID can be from before the gateway.
  let refusesUnknownIDs: Bool

  /// Checks the IDs in a request.
  ///
  /// - Returns: Where the objects are, or nil if the request needs none that is known.
  /// - Throws: Status 404 for an ID that is not the caller's, 400 if no one upstream has all objects,
  ///   or 503 if the records cannot be read.
  package func placement(of ids: [ObjectID], for caller: Caller) async throws(APIError)
    -> Placement?
  {
    guard !ids.isEmpty else { return nil }
    let names = Array(Set(ids.map(\.text)))
    guard names.count <= Self.maximumIDs else {
      throw .invalidRequest("A request may have at most \(Self.maximumIDs) different IDs.")
    }
    guard let results = try? await records.find(names.map { "id:\($0)" }, for: caller.account)
    else {
      if !refusesUnknownIDs || ids.allSatisfy({ $0.use == .label }) { return nil }
      throw .unavailable("The owners of IDs cannot be read, because Redis is unavailable.")
    }
    let found = Dictionary(uniqueKeysWithValues: zip(names, results))
    var placement: Placement?
    for id in ids where (id.use == .reference && refusesUnknownIDs) || found[id.text] != .unknown {
      guard let (frontEnd, place) = found[id.text].flatMap(Self.decode),
        caller.frontEnd == nil || caller.frontEnd == UserName.normalized(frontEnd)
      else { throw id.notFound }
      guard id.use == .reference else { continue }
      if let upstream = placement?.upstream, upstream != place.upstream {
        throw .invalidRequest(
          "The request uses objects of two upstreams, \(upstream) and \(place.upstream). Send the "
            + "content of one in the request.", param: id.param)
      }
      placement = placement ?? place
    }
    placement?.isRequired = true
    return placement
  }

  /// Returns where a new file meets the user's latest conversation, or else their latest file.
  package func placementOfFile(for caller: Caller) async -> Placement? {
    await find(
      [Self.latest(.responses, of: caller), Self.latest(.files, of: caller)], for: caller)?
      .placement
  }

  /// Returns where a new conversation meets the file that the user has uploaded in the last hour, if any.
  package func placementOfConversation(for caller: Caller) async -> Placement? {
    guard let (time, placement) = await find([Self.latest(.files, of: caller)], for: caller) else {
      return nil
    }
    return SystemTime().unixSeconds - (Int(time) ?? 0) < Self.attractionTime ? placement : nil
  }

  /// Returns where the encrypted reasoning with this ID was made, if that is known.
  package func placement(ofReasoning id: String, for caller: Caller) async -> Placement? {
    await find(["id:\(id)"], for: caller)?.placement
  }

  /// Makes the caller an owner of IDs. Call it before the client gets them.
  package func add(_ ids: [String], of kind: Kind, at placement: Placement, for caller: Caller)
    async
  {
    let claim = Ownership.Claim(
      owner: caller.account, kind: kind.rawValue,
      value: "\(caller.frontEnd ?? "")\t\(placement.upstream)\t\(placement.key)")
    await records.add(ids.map { "id:\($0)" }, as: claim)
  }

  /// Notes where a user has last made something of a kind.
  package func noteLatest(_ kind: Kind, at placement: Placement, for caller: Caller) async {
    let value = "\(SystemTime().unixSeconds)\t\(placement.upstream)\t\(placement.key)"
    await records.add(
      [Self.latest(kind, of: caller)],
      as: .init(owner: caller.account, kind: "latest", value: value, replaces: true))
  }

  /// Returns the first record that exists. No request waits for one while Redis is failing.
  private func find(_ names: [String], for caller: Caller) async -> (
    origin: String, placement: Placement
  )? {
    guard records.isAvailable else { return nil }
    return (try? await records.find(names, for: caller.account))?.lazy.compactMap(Self.decode).first
  }

  private static func latest(_ kind: Kind, of caller: Caller) -> String {
    "latest:\(kind):\(caller.account)"
  }

  /// The origin is the front end of an ID, and the time of a latest object. Earlier versions have recorded no key.
  private static func decode(_ ownership: Ownership) -> (origin: String, placement: Placement)? {
    let fields = ownership.value?.split(
      separator: "\t", maxSplits: 2, omittingEmptySubsequences: false
    ).map(String.init)
    guard let fields, fields.count >= 2 else { return nil }
    return (fields[0], Placement(upstream: fields[1], key: fields.dropFirst(2).joined()))
  }
}
