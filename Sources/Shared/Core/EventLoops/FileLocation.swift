/// A position in an open file, which the kernel has in its page cache.
package struct FileLocation: Sendable {
  package let descriptor: Int32
  package let offset: Int
  /// Keeps the descriptor open.
  private let owner: any AnyObject & Sendable

  package init(descriptor: Int32, offset: Int, owner: any AnyObject & Sendable) {
    self.descriptor = descriptor
    self.offset = offset
    self.owner = owner
  }
}
