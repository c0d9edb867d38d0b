/// The authentication modes of a cluster's Kafka listeners, which a joining node inherits.
///
/// Nodes send them, and `node.json` stores them, as `NAME=MODE,…`.
public struct KafkaAuthModes: Sendable, Equatable {
    private typealias Mode = ListenerSecurity.Authentication

    /// With more listener names, the strictest are kept, so that the text fits in `node.json`.
    private static let listenersMax = 8
    private static let nameBytesMax = 80

    private var modes: [String: Mode]

    /// The modes of a node's own listeners.
    public init(of node: NodeConfiguration) {
        self.init(node.listeners(of: .kafka).map { ($0.name, $0.authentication) })
    }

    /// Returns nil if the text is invalid.
    ///
    /// The texts of several nodes may be joined with commas; the strictest mode of each name is kept.
    public init?(_ text: String) {
        var pairs: [(String, Mode)] = []
        for item in text.split(separator: ",") {
            let parts = item.split(separator: "=")
            guard parts.count == 2, parts[0].utf8.count <= Self.nameBytesMax,
                let mode = Mode(rawValue: String(parts[1]))
            else { return nil }
            pairs.append((String(parts[0]), mode))
        }
        self.init(pairs)
    }

    private init(_ pairs: [(name: String, mode: Mode)]) {
        modes = [:]
        let strictestFirst = pairs.sorted {
            ($1.mode.strictness, $0.name) < ($0.mode.strictness, $1.name)
        }
        for (name, mode) in strictestFirst
        where modes[name] == nil && modes.count < Self.listenersMax {
            modes[name] = mode
        }
    }

    public var text: String {
        modes.map { "\($0.key)=\($0.value.rawValue)" }.sorted().joined(separator: ",")
    }

    /// Gives the listener the mode of the cluster's listener of the same name, or else the strictest.
    ///
    /// A listener never inherits `none`, so a node with `--client-ca-file` keeps requiring certificates.
    fileprivate func apply(to listener: inout ListenerConfiguration) throws(CLIError) {
        let strictest = modes.values.max { $0.strictness < $1.strictness }
        switch modes[listener.name] ?? strictest ?? Mode.none {
        case .none: return
        case .password:
            listener.requiresPassword = true
            listener.tls?.clientAuthority = nil
        case .certificate:
            guard listener.tls?.clientAuthority == nil else { return }
            throw CLIError(
                failure: "the Kafka listener at \(listener.address) cannot check certificates",
                cause: "the cluster that this node joins requires them from Kafka clients",
                fix: "add --cert-file, --key-file and --client-ca-file, or set --kafka-auth"
            )
        }
    }
}

extension NodeConfiguration {
    /// Whether a Kafka listener has no authentication mode of its own.
    public var inheritsKafkaAuth: Bool { listeners.contains(where: \.inheritsAuthentication) }

    /// Applies the cluster's modes to the Kafka listeners that have none of their own.
    public func inheriting(_ modes: KafkaAuthModes) throws(CLIError) -> NodeConfiguration {
        var node = self
        node.inheritedKafkaAuth = modes
        for index in listeners.indices where listeners[index].inheritsAuthentication {
            try modes.apply(to: &node.listeners[index])
        }
        return node
    }
}

extension ListenerConfiguration {
    fileprivate var authentication: ListenerSecurity.Authentication {
        requiresPassword ? .password : tls?.clientAuthority == nil ? .none : .certificate
    }
}

extension ListenerSecurity.Authentication {
    /// Passwords rank above certificates, because any node can check them without further settings.
    fileprivate var strictness: Int {
        switch self {
        case .none: 0
        case .certificate: 1
        case .password: 2
        }
    }
}
