/// The options with a value that ``SidecarSettings`` writes and reads.
enum SidecarFlag: String, CaseIterable {
  case expiration = "--expiration-seconds"
  case tolerance = "--outage-tolerance-seconds"
  case length = "--length"
  case lockTTL = "--lock-seconds"
  case heartbeatInterval = "--heartbeat-interval-seconds"
  case staleThreshold = "--stale-threshold-seconds"
  case gracePeriod = "--termination-grace-period-seconds"
  case probeAddress = "--probe-address"
  case sharedDirectory = "--shared-directory"
  case prerequisiteDirectory = "--prerequisite-directory"
  case issuer = "--issuer"
  case helperContainer = "--helper-container"
  case unguardedContainers = "--unguarded-containers"
  case initOnly = "--init-only"
  case withdrawable = "--withdrawable"
}
