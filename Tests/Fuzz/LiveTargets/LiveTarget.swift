/// A fuzz target that runs asynchronous server code: a whole node, or a token verifier.
///
/// Inputs are text. The files `sample-…` in the target's corpus folder are valid inputs.
public protocol LiveTarget: Sendable {
    /// The name for `make fuzz TARGET=…` and of the corpus folder. It starts with `live-`.
    var name: String { get }

    /// Returns whether the input was accepted, and throws if the server misbehaved.
    @discardableResult
    func run(_ input: [UInt8]) async throws -> Bool

    /// Stops what `run` has started.
    func stop() async
}

public enum LiveTargets {
    public static var all: [any LiveTarget] {
        ["admin", "login", "registry", "flags", "discovery", "cache", "query", "gateway"]
            .map { RouteTarget(name: "live-" + $0) as any LiveTarget } + [TokenTarget()]
    }

    public static func named(_ name: String) -> (any LiveTarget)? { all.first { $0.name == name } }
}

struct LiveFault: Error, CustomStringConvertible {
    let description: String
}
