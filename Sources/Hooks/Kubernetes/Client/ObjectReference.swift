/// Identifies a Pod, a Job or another object. Names can be reused, but UIDs cannot.
package struct ObjectReference: Sendable, Hashable {
  package let namespace: String
  package let name: String
  package let uid: String

  package init(namespace: String, name: String, uid: String) {
    self.namespace = namespace
    self.name = name
    self.uid = uid
  }
}
