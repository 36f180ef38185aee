import JSON

@testable import Kubernetes

/// Pods and events as the API server writes them.
enum Pods {
  static func pod(_ name: String, version: Int = 1, spec: String = "{}", status: String = "{}")
    -> String
  {
    """
    {"metadata":{"name":"\(name)","namespace":"shop","uid":"uid-\(name)",\
    "resourceVersion":"\(version)"},"spec":\(spec),"status":\(status)}
    """
  }

  static func list(_ pods: [String], version: Int, next: String = "") -> String {
    """
    {"kind":"PodList","metadata":{"resourceVersion":"\(version)","continue":"\(next)"},\
    "items":[\(pods.joined(separator: ","))]}
    """
  }

  static func event(_ type: String, _ object: String) -> String {
    #"{"type":"\#(type)","object":\#(object)}"#
  }

  static func bookmark(_ version: Int) -> String {
    event("BOOKMARK", #"{"kind":"Pod","metadata":{"resourceVersion":"\#(version)"}}"#)
  }

  static func read(_ text: String) throws -> KubernetesPod {
    try KubernetesPod(JSONDocument(parsing: Array(text.utf8)).root)
  }
}
