/// Runs `body` in a child task, whose stack is freed when it returns.
///
/// A task's stack never shrinks. Without this, every open stream and idle connection would keep the
/// 14 KiB or so that handling a request takes. The child inherits the task executor preference,
/// and runs while the caller is suspended, so they may share values that are not `Sendable`.
/// Inlining it would leave the `async let` in the caller's frame.
@inline(never)
func withTemporaryStack<Result>(
  isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> Result
) async throws -> Result {
  try await withoutActuallyEscaping(body) { body in
    _ = isolation
    let work = Transfer(value: body)
    async let result = Transfer(value: work.value())
    return try await result.value
  }
}

/// Safe because the parent task only waits while the child uses the value.
private struct Transfer<Value>: @unchecked Sendable {
  let value: Value
}
