import Core
import HTTPServer
import NIOHTTP1
import ObjectStore

/// Serves `COPY` and `MOVE` of WebDAV (RFC 4918, sections 9.8 and 9.9), for values and directories.
///
/// Permissions and locks are checked for every key before the first change. Nothing is deleted
/// until all copies have been stored, and a value that has changed since it was copied is kept.
///
/// A directory is not transferred atomically, and clients repeat a request that has failed. Unlike
/// the RFC, this handler therefore merges a directory into an existing one: replacing that would
/// delete what the first attempt has moved.
struct TransferHandler {
  let store: any ObjectStore
  let access: AccessControl
  let listing: KeyListing
  let locks: StateLocks

  func respond(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    let transfer = try TransferRequest(context.exchange.request, from: key)
    context.destination = transfer.destination
    let conditions = try context.headers.writeCondition()
    if key.isDirectory { try access.check(.list, key.text, for: context) }
    let source = try await resource(transfer.source, transfer.sourceRights, context)
    // A name that is both a value and a directory means the value, unless it ends in a slash.
    let value = key.isDirectory ? nil : source.value
    if value == nil, source.children.isEmpty { throw ErrorResponse.notFound }
    guard conditions.holds(for: value) else { throw ErrorResponse.preconditionFailed }
    let destination = try await resource(transfer.destination, [.write], context)
    if !transfer.overwrites, !destination.isEmpty { throw ErrorResponse.preconditionFailed }

    let copies = try copies(transfer, isDirectory: value == nil, source, destination, context)
    // A directory replaces a value of its name.
    let replaced = value == nil && !copies.isEmpty ? destination.value : nil
    try await locks.checkChanges(
      of: copies.map(\.to) + (transfer.isMove ? copies.map(\.from) : [])
        + (replaced == nil ? [] : [transfer.destination]))
    if transfer.isMove { try await store.checkConditionalDelete(of: transfer.source) }
    var originals: [(key: ObjectKey, info: ObjectInfo)] = []
    for (from, to) in copies {
      let condition: WriteCondition = transfer.overwrites ? .none : .isMissing
      if let info = try await copy(from, if: conditions, to: to, if: condition) {
        originals.append((from, info))
      }
    }
    if originals.isEmpty, !copies.isEmpty { throw ErrorResponse.notFound }
    if let replaced { try await store.delete(transfer.destination, onlyIf: .isVersion(replaced)) }
    if transfer.isMove {
      for (key, info) in originals { try await store.delete(key, onlyIf: .isVersion(info)) }
    }
    let head = context.makeHead(destination.isEmpty ? .created : .noContent)
    try await context.exchange.respond(head)
  }

  /// What a name without a trailing slash stands for.
  private struct Resource {
    var value: ObjectInfo?
    /// The keys in the directory of that name, at any depth.
    var children: [ObjectKey] = []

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
      resource.value = try await store.listedInfo(of: name, .uncached)
    }
    return resource
  }

  /// Returns the keys to copy, once it has checked that they may be written.
  private func copies(
    _ transfer: TransferRequest, isDirectory: Bool, _ source: Resource, _ destination: Resource,
    _ context: RequestContext
  ) throws -> [(from: ObjectKey, to: ObjectKey)] {
    guard isDirectory else {
      guard destination.children.isEmpty || destination.value != nil else {
        throw ErrorResponse(.conflict, "the destination is a directory: delete it first")
      }
      try access.check(.write, transfer.destination.text, for: context)
      return [(transfer.source, transfer.destination)]
    }
    try transfer.checkDirectories()
    for right in [Permission.write, .list] {
      try access.check(right, transfer.destination.text + "/", for: context)
    }
    guard transfer.includesChildren else { return [] }
    return try source.children.map { ($0, try transfer.destination(of: $0)) }
  }

  /// Copies a value with its metadata. Returns the metadata of the original, or nil if it is gone.
  private func copy(
    _ source: ObjectKey, if sourceCondition: WriteCondition, to destination: ObjectKey,
    if condition: WriteCondition
  ) async throws -> ObjectInfo? {
    try await store.read(source, .uncached) { result in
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
