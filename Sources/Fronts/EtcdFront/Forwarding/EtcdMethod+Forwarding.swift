internal import MartletEtcdWire

extension EtcdMethod {
    /// Whether the call executes on a replica of its keyspace; any other is served by the node it reaches.
    var needsReplica: Bool {
        !runsOnHomeShard && family != .health && family != .reflection
    }

    /// Whether executing the call twice has the same effect as executing it once.
    var isSafeToRepeat: Bool {
        switch self {
        case .range, .rangeStream, .readHistory, .watch, .leaseKeepAlive, .leaseTimeToLive,
            .leaseLeases, .status,
            .hash, .hashKV, .snapshot, .authenticate, .authStatus, .userGet, .userList, .roleGet,
            .roleList, .leader, .observe, .listNodes:
            true
        default: false
        }
    }

    /// Whether the call may never end by itself, so that it must follow its keyspace to another replica.
    var isMovable: Bool { needsReplica && (waitsIndefinitely || self == .leaseKeepAlive) }

    /// The method with this gRPC path; nil if there is none or a holder does not serve it for an origin.
    init?(forwardedPath path: String) {
        guard let method = Self.methodsByPath[path], method.needsReplica else { return nil }
        self = method
    }

    private static let methodsByPath = Dictionary(allCases.map { ($0.path, $0) }) { $1 }
}
