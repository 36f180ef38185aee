import JSON
import LocalKubelet
import LocalServers
import Testing

extension LocalProcesses {
  /// The environment of a process whose wall clock is skewed, but whose monotonic clocks are not.
  ///
  /// `faketime` is unsuitable because it also shifts timers that use the other clocks.
  ///
  /// - Parameter jump: The delay from process start until the clock jumps; `nil` skews it at once.
  func wrongClock(offBy seconds: Int, after jump: Duration? = nil) async throws -> [String: String]
  {
    let library = "\(try newDirectory("clock"))/wrong-clock.so"
    let script = #"printf '%s' "$1" > "$2.c" && clang -shared -fPIC -O1 -o "$2" "$2.c""#
    let compiler = try await start(
      LocalProcess.Command(
        name: "clang", executable: "/bin/sh", arguments: ["-c", script, "clang", source, library]))
    let status = try await withDeadline(.seconds(120), "clang ends") {
      try await compiler.waitForExit()
    }
    try #require(status == .exited(0), "\(compiler.output)")
    var environment = ["LD_PRELOAD": library, "CLOCK_OFFSET": "\(seconds)"]
    environment["CLOCK_JUMPS_AFTER"] = jump.map { "\(Int($0 / .milliseconds(1)))" }
    return environment
  }
}

private let source = """
  #define _GNU_SOURCE
  #include <stdlib.h>
  #include <sys/syscall.h>
  #include <sys/time.h>
  #include <time.h>
  #include <unistd.h>
  static long long start;
  static long long uptime(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
  }
  __attribute__((constructor)) static void begin(void) { start = uptime(); }
  static long offset(void) {
    const char *text = getenv("CLOCK_OFFSET"), *jump = getenv("CLOCK_JUMPS_AFTER");
    return text && (!jump || uptime() - start >= atoll(jump)) ? atol(text) : 0;
  }
  int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
      now->tv_sec += offset();
    return result;
  }
  int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    int result = syscall(SYS_gettimeofday, now, zone);
    if (result == 0 && now) now->tv_sec += offset();
    return result;
  }
  time_t time(time_t *result) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (result) *result = now.tv_sec;
    return now.tv_sec;
  }
  """

extension JSONValue {
  /// Adds environment variables to the hook's containers among the init containers.
  mutating func addToSidecars(_ variables: [String: String]) {
    let containers = self["spec"]?["initContainers"]?.array ?? []
    self["spec"]?["initContainers"] = .array(
      containers.map { container in
        var container = container
        let added = variables.map { name, value -> JSONValue in
          ["name": .string(name), "value": .string(value)]
        }
        container["env"] = .array((container["env"]?.array ?? []) + added)
        return container
      })
  }
}
