import MartletCLISupport
import MartletHost
import MartletNodeSettings

/// The settings file that `martlet init` or `martlet join` writes.
struct SettingsFile {
    enum Author: String {
        case initialize = "init"
        case join

        fileprivate var header: String { "# Written by 'martlet \(rawValue)'." }
    }

    static let adminPort = 8_443

    /// The settings that the package installs; see `Packaging/martlet.yaml`.
    private static let packaged: Set<String> = [
        "name: n1", "data-dir: /var/lib/martlet", "etcd: 127.0.0.1:2379", "kafka: 127.0.0.1:9092",
        "resp: 127.0.0.1:6379", "http: 127.0.0.1:8080", "cluster: n1=127.0.0.1:2380",
    ]

    private let author: Author
    private var lines: [(name: String, values: [String])] = []

    /// A node with all protocols on their usual ports; `own` are the settings of its role.
    init(
        by author: Author,
        _ options: SetupOptions,
        hosts: [String],
        dataDirectory: String,
        own: [(name: String, values: [String])]
    ) async {
        self.author = author
        let name = options.name ?? String(LocalMachine.hostName.prefix { $0 != "." })
        let isLocal = Address(host: hosts[0], port: 1).isLoopback
        let bound = isLocal ? hosts[0] : hosts[0].contains(":") ? "::" : "0.0.0.0"
        func listening(_ port: Int) -> String { Address(host: bound, port: port).description }
        let membership = author == .initialize ? "cluster" : "peer-advertised"
        lines =
            [
                ("name", [name]), ("data-dir", [dataDirectory]),
                ("etcd", [listening(2_379)]), ("etcd-advertised", []),
                ("kafka", [listening(9_092)]), ("kafka-advertised", []),
                ("resp", [listening(6_379)]), ("http", [listening(8_080)]), ("listener", []),
                ("peer", [listening(2_380)]), (membership, []), ("cert-host", hosts),
            ]
        lines += own
        let given = options.settings.map { text in
            (
                name: String(text.prefix { $0 != "=" }),
                value: String(text.drop { $0 != "=" }.dropFirst())
            )
        }
        for name in given.map(\.name) { self[name] = given.filter { $0.name == name }.map(\.value) }
        let hasAdmin = self["listener"].contains {
            Self.field("protocol", of: $0) == "http" && Self.field("name", of: $0) == "admin"
        }
        if !hasAdmin {
            let admin = "protocol=http,name=admin,address=\(listening(Self.adminPort)),tls=on"
            self["listener"].insert(admin, at: 0)
        }
        advertise(hosts[0], isChosen: !options.hosts.isEmpty)
        let redis = Address(host: bound, port: 6_379)
        if self["resp"] == [redis.description], await LocalMachine.isTaken(redis) {
            self["resp"] = []
            Output.warn(
                "port 6379 is in use; to serve Redis clients, set resp in \(options.config)"
            )
        }
    }

    /// Fills in the advertised addresses that were not given, from those on which the node listens.
    private mutating func advertise(_ host: String, isChosen: Bool) {
        func advertised(_ text: String) -> String? {
            guard let bound = Address(text) else { return nil }
            let isOwnHost = !bound.isWildcard && (bound.isLoopback || !isChosen)
            return Address(host: isOwnHost ? bound.host : host, port: bound.port).description
        }
        func derived(from name: String) -> [String] {
            let given = self["\(name)-advertised"]
            let bound = self[name].flatMap { $0.split(separator: ",") }.map(\.trimmed)
            return given.isEmpty ? bound.compactMap(advertised) : given
        }
        let (etcd, kafka) = (derived(from: "etcd"), derived(from: "kafka"))
        let peer = derived(from: "peer")
        self["etcd-advertised"] = etcd
        self["kafka-advertised"] = kafka
        if author == .join {
            self["peer-advertised"] = peer
        } else if self["cluster"].isEmpty, let name = self["name"].first {
            self["cluster"] = peer.map { "\(name)=\($0)" }
        }
        self["listener"] = self["listener"].map { listener in
            guard Self.field("advertise", of: listener) == nil,
                let address = Self.field("address", of: listener).flatMap(advertised)
            else { return listener }
            return "\(listener),advertise=\(address)"
        }
    }

    private static func field(_ name: String, of listener: String) -> String? {
        listener.split(separator: ",").map(\.trimmed).first { $0.hasPrefix("\(name)=") }
            .map { String($0.dropFirst(name.count + 1)) }
    }

    subscript(name: String) -> [String] {
        get { lines.first { $0.name == name }?.values ?? [] }
        set {
            if let index = lines.firstIndex(where: { $0.name == name }) {
                lines[index].values = newValue
            } else {
                lines.append((name, newValue))
            }
        }
    }

    var text: String {
        let fields = lines.filter { !$0.values.isEmpty }.map { name, values in
            let items = values.map(OutputValue.text)
            return OutputValue.Field(name: name, value: items.count == 1 ? items[0] : .list(items))
        }
        return "\(author.header) The keys are the flags of 'martlet start'.\n"
            + "# Apply changes with 'systemctl restart martlet'.\n\(OutputValue.fields(fields).yaml)\n"
    }

    /// Whether the command has written the file, which may have been edited since.
    static func isWritten(by author: Author, _ text: String) -> Bool {
        text.hasPrefix(author.header)
    }

    /// Whether the file has nothing but what the package installed.
    static func isPackaged(_ text: String) -> Bool {
        text.split(whereSeparator: \.isNewline).map(\.trimmed)
            .allSatisfy { $0.isEmpty || $0.hasPrefix("#") || packaged.contains($0) }
    }

    static func configuration(_ text: String, at path: String) throws(CLIError) -> NodeConfiguration
    {
        try Settings(flags: ["--config", path]) { _ in text }.nodeConfiguration()
    }
}
