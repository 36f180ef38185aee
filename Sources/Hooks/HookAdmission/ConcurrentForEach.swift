/// Runs `body` for each element, with at most 8 calls in flight.
func concurrentForEach<Element: Sendable>(
  _ elements: [Element], _ body: @escaping @Sendable (Element) async -> Void
) async {
  let limit = 8
  await withTaskGroup(of: Void.self) { group in
    for (index, element) in elements.enumerated() {
      if index >= limit { await group.next() }
      group.addTask { await body(element) }
    }
  }
}
