/// How much of one resource a sidecar gets if there is room, and the least with which it works.
/// The units are those of ``Quantity/amount(_:of:)``. The default is nothing.
struct SidecarNeeds {
  /// The resources that a sidecar uses.
  static let resources = ["cpu", "memory", "ephemeral-storage"]

  var request = 0.0
  var limit = 0.0
  var lowestLimit = 0.0
  /// Whether the sidecar has a limit even if the application has none.
  var prefersLimit = false
}

extension SidecarNeeds {
  init(of resource: String, _ template: SidecarTemplate) {
    self.init()
    func amount(_ text: String) -> Double { Quantity.amount(text, of: resource) }
    switch resource {
    case "cpu":
      request = amount(template.cpuRequest)
      limit = template.cpuLimit.map(amount) ?? max(amount(template.defaultCPULimit), request)
      lowestLimit = min(limit, amount("50m"))
      prefersLimit = template.cpuLimit != nil
    case "memory":
      request = amount(template.memoryRequest)
      limit = amount(template.memoryLimit)
      lowestLimit = min(limit, amount("32Mi"))
      prefersLimit = true
    case "ephemeral-storage":
      // It writes only its log, of which the kubelet keeps up to 50 MiB.
      request = amount("1Mi")
      limit = amount("64Mi")
      lowestLimit = amount("8Mi")
    default: break
    }
  }
}
