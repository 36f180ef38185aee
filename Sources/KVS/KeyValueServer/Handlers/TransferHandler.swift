import Core
import HTTPServer
import NIOHTTP1
import ObjectStore

/// Serves `COPY` and `MOVE` of WebDAV (RFC 4918, sections 9.8 and 9.9), for values and directories.
///
/// Permissions and locks are checked for every key before the first change. Nothing is deleted until
/// all copies have been stored, and a value that has changed since it was copied is kept. A directory
/// is not transferred atomically: after an error, repeating the request completes it.
struct TransferHandler {
  let store: any ObjectStore
  let access: AccessControl
  let listing: KeyListing
  let locks: StateLocks

  func respond(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    let transfer = try TransferRequest(context.exchange.request, from: key)
    let conditions = try context.headers.writeCondition()
    if key.isDirectory { try access.check(.list, key.text, for: context) }
    let source = try await resource(transfer.source, transfer.sourceRights, context)
    // A name that is both a value and a directory means the value, unless it ends in a slash.
    let value = key.isDirectory ? nil : source.value
    if value == nil, source.children.isEmpty { throw ErrorResponse.notFound }
    guard conditions.holds(for: value) else { throw ErrorResponse.preconditionFailed }
    let destination = try await resource(transfer.destination, [.write], context)
    if !transfer.overwrites, !destination.isEmpty { throw ErrorResponse.preconditionFailed }

    let plan = try plan(transfer, value: value, source, destination, context)
    try await locks.checkChanges(
      of: plan.copies.map(\.to) + plan.replaced.map(\.key)
        + (transfer.isMove ? plan.copies.map(\.from) : []))
    var copied: [KeyVersion] = []
    for (from, to) in plan.copies {
      let condition: WriteCondition = transfer.overwrites ? .none : .isMissing
      if let info = try await copy(from, if: conditions, to: to, if: condition) {
        copied.append(KeyVersion(key: from, etag: info.etag))
      }
    }
    if copied.isEmpty, !plan.copies.isEmpty { throw ErrorResponse.notFound }
    for version in plan.replaced + (transfer.isMove ? copied : []) {
      try await store.deleteIfUnchanged(version)
    }
    let head = context.makeHead(destination.isEmpty ? .created : .noContent)
    try await context.exchange.respond(head)
  }

  /// What a name without a trailing slash stands for.
  private struct Resource {
    var value: ObjectInfo?
    /// The keys in the directory of that name, at any depth.
    var children: [KeyVersion] = []

    var isEmpty: Bool { value == nil && children.isEmpty }
  }

  /// Looks up a name. Its directory counts as empty for a client that may not list it.
  private func resource(
    _ name: ObjectKey, _ rights: [Permission], _ context: RequestContext
  ) async throws -> Resource {
    let directory = name.text + "/"
    var resource = Resource()
    if (rights + [.list]).allSatisfy({ access.allows($0, directory, for: context) }) {
      resource.children = try await listing.allKeys(below: directory)
    }
    if resource.children.isEmpty {
      for right in rights { try access.check(right, name.text, for: context) }
    }
    if rights.allSatisfy({ access.allows($0, name.text, for: context) }) {
      resource.value = try await store.head(name, ReadRequest()).info
    }
    return resource
  }

  private struct Plan {
    var copies: [(from: ObjectKey, to: ObjectKey)] = []
    /// The keys at the destination that no copy overwrites, and that must go.
    var replaced: [KeyVersion] = []
  }

  /// - Parameter value: Nil if the source is a directory.
  private func plan(
    _ transfer: TransferRequest, value: ObjectInfo?, _ source: Resource, _ destination: Resource,
    _ context: RequestContext
  ) throws -> Plan {
    guard value == nil else {
      guard destination.children.isEmpty || destination.value != nil else {
        throw ErrorResponse(.conflict, "the destination is a directory: delete it first")
      }
      try access.check(.write, transfer.destination.text, for: context)
      return Plan(copies: [(transfer.source, transfer.destination)])
    }
    try transfer.checkDirectories()
    for right in [Permission.write, .list] {
      try access.check(right, transfer.destination.text + "/", for: context)
    }
    var plan = Plan()
    if transfer.includesChildren {
      plan.copies = try source.children.map { ($0.key, try transfer.destination(of: $0.key)) }
    }
    let written = Set(plan.copies.map(\.to))
    plan.replaced = destination.children.filter { !written.contains($0.key) }
    if let value = destination.value {
      plan.replaced.append(KeyVersion(key: transfer.destination, etag: value.etag))
    }
    return plan
  }

  /// Copies a value with its metadata. Returns the metadata of the original, or nil if it is gone.
  private func copy(
    _ source: ObjectKey, if sourceCondition: WriteCondition, to destination: ObjectKey,
    if condition: WriteCondition
  ) async throws -> ObjectInfo? {
    try await store.read(source, ReadRequest()) { result in
      guard case .content(let info, _, let content) = result else { return nil }
      guard sourceCondition.holds(for: info) else { throw ErrorResponse.preconditionFailed }
      do throws(ObjectStoreError) {
        _ = try await store.write(
          destination, WriteRequest(copying: info, if: condition), from: content.source)
      } catch {
        throw error.kind == .sourceFailed ? error.cause ?? error : error
      }
      return info
    }
  }
}
