@testable import EtcdClient
import FoundationEssentials

/// The keys of an etcd cluster, with its transactions (https://etcd.io/docs/v3.5/learning/api/).
struct EtcdKeySpace {
  private(set) var revision: Int64 = 1
  /// The changes that have not been taken yet.
  private var events: [Mvccpb_Event] = []
  /// In byte order.
  private var keyValues: [Mvccpb_KeyValue] = []

  /// Whether `key` is `start` or, if there is an `end`, in the range between them.
  static func range(_ start: Data, _ end: Data, contains key: Data) -> Bool {
    if end.isEmpty { return key == start }
    return !key.precedes(start) && (end == Data([0]) || key.precedes(end))
  }

  func range(_ request: Etcdserverpb_RangeRequest) -> Etcdserverpb_RangeResponse {
    var found = find(request.key, request.rangeEnd)
    var response = Etcdserverpb_RangeResponse()
    if request.sortTarget == .create { found.sort { $0.createRevision < $1.createRevision } }
    response.more = request.limit > 0 && found.count > request.limit
    response.kvs = response.more ? Array(found.prefix(Int(request.limit))) : found
    if request.keysOnly { for index in response.kvs.indices { response.kvs[index].value = Data() } }
    return response
  }

  /// Returns nil, and changes nothing, if the transaction needs a lease that does not exist.
  mutating func transact(
    _ request: Etcdserverpb_TxnRequest, hasLease: (Int64) -> Bool
  ) -> Etcdserverpb_TxnResponse? {
    // Even nested conditions see the state before the transaction.
    let before = self
    guard before.leases(usedBy: request).allSatisfy(hasLease) else { return nil }
    let response = apply(request, comparingWith: before)
    commit()
    return response
  }

  mutating func deleteKeys(ofLease lease: Int64) {
    delete { $0.lease == lease }
    commit()
  }

  /// Returns the changes since the last call.
  mutating func takeEvents() -> [Mvccpb_Event] { exchange(&events, with: []) }

  /// All changes of one request share a revision.
  private mutating func commit() { revision = events.last?.kv.modRevision ?? revision }

  private func find(_ start: Data, _ end: Data) -> [Mvccpb_KeyValue] {
    keyValues.filter { Self.range(start, end, contains: $0.key) }
  }

  private func leases(usedBy request: Etcdserverpb_TxnRequest) -> [Int64] {
    (request.compare.allSatisfy(holds) ? request.success : request.failure).flatMap { operation in
      switch operation.request {
      case .requestPut(let put) where put.lease != 0: [put.lease]
      case .requestTxn(let nested): leases(usedBy: nested)
      default: [Int64]()
      }
    }
  }

  private func holds(_ condition: Etcdserverpb_Compare) -> Bool {
    let found = find(condition.key, condition.rangeEnd)
    if found.isEmpty, condition.target == .value { return false }
    return (found.isEmpty ? [Mvccpb_KeyValue()] : found).allSatisfy { keyValue in
      let difference: Int64 =
        switch condition.target {
        case .create: keyValue.createRevision - condition.createRevision
        default:
          keyValue.value == condition.value ? 0 : keyValue.value.precedes(condition.value) ? -1 : 1
        }
      return condition.result == (difference == 0 ? .equal : difference < 0 ? .less : .greater)
    }
  }

  private mutating func apply(
    _ request: Etcdserverpb_TxnRequest, comparingWith before: EtcdKeySpace
  ) -> Etcdserverpb_TxnResponse {
    var response = Etcdserverpb_TxnResponse()
    response.succeeded = request.compare.allSatisfy(before.holds)
    for operation in response.succeeded ? request.success : request.failure {
      var result = Etcdserverpb_ResponseOp()
      switch operation.request {
      case .requestRange(let read): result.responseRange = range(read)
      case .requestPut(let write): put(write)
      case .requestDeleteRange(let keys):
        delete { Self.range(keys.key, keys.rangeEnd, contains: $0.key) }
      case .requestTxn(let nested): _ = apply(nested, comparingWith: before)
      case nil: break
      }
      response.responses.append(result)
    }
    return response
  }

  private mutating func put(_ request: Etcdserverpb_PutRequest) {
    let index = keyValues.firstIndex { !$0.key.precedes(request.key) } ?? keyValues.endIndex
    if index == keyValues.endIndex || keyValues[index].key != request.key {
      keyValues.insert(Mvccpb_KeyValue(), at: index)
      keyValues[index].key = request.key
      keyValues[index].createRevision = revision + 1
    }
    keyValues[index].value = request.value
    keyValues[index].lease = request.lease
    record(.put, keyValues[index])
  }

  private mutating func delete(where matches: (Mvccpb_KeyValue) -> Bool) {
    for keyValue in keyValues.filter(matches) { record(.delete, keyValue) }
    keyValues.removeAll(where: matches)
  }

  private mutating func record(_ type: Mvccpb_Event.EventType, _ keyValue: Mvccpb_KeyValue) {
    var event = Mvccpb_Event()
    event.type = type
    event.kv = keyValue
    event.kv.modRevision = revision + 1
    events.append(event)
  }
}

extension Data {
  fileprivate func precedes(_ other: Data) -> Bool {
    withUnsafeBytes { left in other.withUnsafeBytes { left.lexicographicallyPrecedes($0) } }
  }
}
