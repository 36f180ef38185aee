import ObjectStore
import Testing

@Suite("Object stores: listing")
struct ListingTests {
  @Test("A page has keys with their metadata", arguments: conformanceKinds)
  func entries(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      #expect(try await store.list(ListRequest()) == ListPage(entries: []))
      let first = try await store.putAndVerify("a", "1")
      let second = try await store.putAndVerify("b/c", "22", type: "text/plain")
      let page = try await store.list(ListRequest())
      #expect(
        page
          == ListPage(entries: [
            .object(ListedObject(key: "a", size: 1, etag: first.etag, modified: first.modified)),
            .object(
              ListedObject(key: "b/c", size: 2, etag: second.etag, modified: second.modified)),
          ]))
    }
  }

  @Test(
    "Pagination returns every key, and the last page has no next position",
    arguments: conformanceKinds)
  func paging(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = (0..<25).map { "key/\($0 / 10)/\($0 % 10)" }
      for key in keys { try await store.put(key, "") }
      for limit in [2, 24, 25, 26] {
        #expect(try await store.names(ListRequest(limit: limit)) == keys)
        let page = try await store.list(ListRequest(limit: limit))
        #expect(page.entries.count == min(limit, 25))
        #expect(page.next == (limit < 25 ? keys[limit - 1] : nil))
      }
      let cases: [(after: String, rest: ArraySlice<String>)] = [
        ("", keys[...]), ("key", keys[...]), ("key/0/9", keys[10...]), ("key/0/91", keys[10...]),
        ("key/1", keys[10...]), ("key/1/", keys[10...]), ("key/1/0", keys[11...]),
        ("key/1/00", keys[11...]), ("key/10", keys[20...]), ("key/3", []), ("z", []),
        ("\u{10ffff}", []),
      ]
      for (after, rest) in cases {
        #expect(try await store.names(ListRequest(after: after)) == Array(rest), "\(after)")
      }
    }
  }

  @Test("A prefix is bytes, not a directory", arguments: conformanceKinds)
  func prefixes(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = try await store.putAll(
        ["a-b", "a/.b", "a//c", "a/b", "a/b/c", "a/bb", "a0", "b", "b/", "é"], on: kind)
      for prefix in [
        "", "a", "a/", "a//", "a/b", "a/b/", "a/b/c", "a/b/c/", "a-", "b", "c", "é", "/", "../",
        "./a", "a/.", "/a", "a/../b", "a\0", String(repeating: "x", count: 2000),
        String(repeating: "x/", count: 2000),
      ] {
        let expected = keys.filter { $0.utf8.starts(with: prefix.utf8) }
        #expect(try await store.names(ListRequest(prefix: prefix)) == expected, "\(prefix)")
      }
    }
  }

  @Test("A delimiter groups keys into common prefixes", arguments: conformanceKinds)
  func commonPrefixes(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = ["a-1", "a-2", "a/b", "a/c/d", "a/c/e", "b", "c/d/e"]
      for key in keys { try await store.put(key, "") }
      let cases: [(ListRequest, [String])] = [
        (ListRequest(delimiter: "/"), ["a-1", "a-2", "a/", "b", "c/"]),
        (ListRequest(prefix: "a", delimiter: "/"), ["a-1", "a-2", "a/"]),
        (ListRequest(prefix: "a/", delimiter: "/"), ["a/b", "a/c/"]),
        (ListRequest(prefix: "a/c/", delimiter: "/"), ["a/c/d", "a/c/e"]),
        (ListRequest(delimiter: "-"), ["a-", "a/b", "a/c/d", "a/c/e", "b", "c/d/e"]),
        (ListRequest(delimiter: "/c/"), ["a-1", "a-2", "a/b", "a/c/", "b", "c/d/e"]),
        (ListRequest(after: "a/", delimiter: "/"), ["b", "c/"]),
        (ListRequest(after: "a/b", delimiter: "/"), ["b", "c/"]),
        (ListRequest(after: "a-1", delimiter: "/"), ["a-2", "a/", "b", "c/"]),
      ]
      for (request, expected) in cases {
        for limit in [1, 100] {
          var request = request
          request.limit = limit
          #expect(try await store.names(request) == expected, "\(request)")
        }
      }
      let page = try await store.list(ListRequest(limit: 1, delimiter: "-"))
      #expect(page.next == "a-")
      let folds = try await store.list(ListRequest(prefix: "c", delimiter: "/"))
      #expect(folds == ListPage(entries: [.prefix("c/")]))
    }
  }

  @Test("The keys below a directory are collected up to a limit", arguments: conformanceKinds)
  func collecting(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = ["d/a-b", "d/a/1", "d/b"]
      for key in keys + ["d-1", "e/1"] { try await store.put(key, "") }
      let all = try await store.collectKeys(below: "d/", into: KeyCollector(maximumCount: 3))
      #expect(all.names == keys)
      #expect(!all.isOverLimit)
      for limit in [KeyCollector(maximumCount: 2), KeyCollector(maximumCount: 3, maximumBytes: 12)]
      {
        #expect(try await store.collectKeys(below: "d/", into: limit).isOverLimit)
      }
      let none = try await store.collectKeys(below: "f/", into: KeyCollector(maximumCount: 0))
      #expect(!none.isOverLimit)
    }
  }

  @Test("Byte order holds across directories", arguments: conformanceKinds)
  func acrossDirectories(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = ["p/app-web-2/1", "p/app-web/1", "p/app.x", "p/app/1", "p/app/2", "p/app0"]
      for key in keys { try await store.put(key, "") }
      for limit in [1, 2, 100] {
        #expect(try await store.names(ListRequest(prefix: "p/", limit: limit)) == keys)
      }
      #expect(try await store.names(ListRequest(prefix: "p/app", limit: 1)) == keys)
      #expect(try await store.names(ListRequest(after: "p/.", limit: 1)) == keys)
      // More names sort between `a` and `a/` than fit in a page.
      let siblings = (10..<22).map { "a-\($0)" } + ["a/1", "a/2", "b"]
      for key in siblings { try await store.put(key, "") }
      #expect(try await store.names(ListRequest(after: "a/1", limit: 2)) == ["a/2", "b"] + keys)
      #expect(
        try await store.names(ListRequest(after: "a/", limit: 2, delimiter: "/")) == ["b", "p/"])
    }
  }
}

/// A minimal reference implementation of listings.
enum ListModel {
  static func names(_ keys: [Bytes], _ request: ListRequest) -> [Bytes] {
    let prefix = Bytes(request.prefix).bytes
    var names: [Bytes] = []
    for key in keys.sorted() where key.bytes.starts(with: prefix) {
      var name = key
      if let delimiter = request.delimiter.map({ Bytes($0).bytes }) {
        let rest = key.bytes.dropFirst(prefix.count)
        if let fold = rest.indices.first(where: { rest[$0...].starts(with: delimiter) }) {
          let end = fold + delimiter.count
          name = Bytes(String(decoding: key.bytes[..<end], as: UTF8.self))
        }
      }
      if let after = request.after, name <= Bytes(after) { continue }
      if names.last != name { names.append(name) }
    }
    return names
  }
}
