/// A string that prints as `<secret>`, also when it is nested in another value.
package struct Secret: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible,
  CustomReflectable
{
  /// The plain value. Never put it in logs, metrics or errors.
  package let reveal: String

  package init(_ text: String) { reveal = text }

  package var description: String { "<secret>" }
  package var debugDescription: String { description }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}
