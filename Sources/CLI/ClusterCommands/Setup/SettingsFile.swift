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
        func advertised(_ port: Int) -> String { Address(host: hosts[0], port: port).description }
        let admin = "address=\(listening(Self.adminPort)),advertise=\(advertised(Self.adminPort))"
        let membership: (name: String, values: [String]) =
            author == .initialize
            ? ("cluster", ["\(name)=\(advertised(2_380))"])
            : ("peer-advertised", [advertised(2_380)])
        lines =
            [
                ("name", [name]), ("data-dir", [dataDirectory]),
                ("etcd", [listening(2_379)]), ("etcd-advertised", [advertised(2_379)]),
                ("kafka", [listening(9_092)]), ("kafka-advertised", [advertised(9_092)]),
                ("resp", [listening(6_379)]), ("http", [listening(8_080)]),
                ("listener", ["protocol=http,name=admin,\(admin),tls=on"]),
                ("peer", [listening(2_380)]), membership, ("cert-host", hosts),
            ]
        lines += own
        let given = options.settings.map { text in
            (
                name: String(text.prefix { $0 != "=" }),
                value: String(text.drop { $0 != "=" }.dropFirst())
            )
        }
        for name in given.map(\.name) { self[name] = given.filter { $0.name == name }.map(\.value) }
        let redis = Address(host: bound, port: 6_379)
        if self["resp"] == [redis.description], await LocalMachine.isTaken(redis) {
            self["resp"] = []
            Output.warn(
                "port 6379 is in use; to serve Redis clients, set resp in \(options.config)"
            )
        }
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
