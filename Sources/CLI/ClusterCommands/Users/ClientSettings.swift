import MartletCLISupport
import MartletHost
import MartletRemote

/// The settings with which third-party clients log in.
struct ClientSettings {
    typealias Pairs = [(name: String, value: String)]

    /// The same settings as data, and as text to paste.
    private var sections: [(name: String, title: String, value: OutputValue, lines: [String])] = []

    init(_ ports: ClientPorts, user: String, password: String) {
        if let port = ports.etcd {
            let urls = port.addresses.map { "\(port.isTLS ? "https" : "http")://\($0)" }
            let variables = Self.present([
                "ETCDCTL_ENDPOINTS": urls.joined(separator: ","),
                "ETCDCTL_CACERT": port.isTLS ? ports.authority : nil,
                "ETCDCTL_USER": user, "ETCDCTL_PASSWORD": password,
            ])
            add("etcdctl", "etcdctl", variables) { "export \($0)=\(Self.quoted($1))" }
        }
        if let port = ports.kafka {
            let (java, librdkafka) = KafkaClientSettings.properties(
                for: port,
                authority: ports.authority,
                user: user,
                password: password
            )
            add("kafka_java", "Kafka, Java client", java) { "\($0)=\(PropertiesFile.escaped($1))" }
            add("kafka_librdkafka", "Kafka, librdkafka", librdkafka) { "\($0)=\($1)" }
        }
        if let port = ports.http {
            let urls = port.addresses.map { "\(port.isTLS ? "https" : "http")://\($0)" }
            let authority = port.isTLS ? ports.authority : nil
            let properties = Self.present([
                "schema.registry.url": urls.joined(separator: ","),
                "basic.auth.credentials.source": "USER_INFO",
                "basic.auth.user.info": "\(user):\(password)",
                "schema.registry.ssl.truststore.type": authority == nil ? nil : "PEM",
                "schema.registry.ssl.truststore.location": authority,
            ])
            add("schema_registry", "Schema registry", properties) {
                "\($0)=\(PropertiesFile.escaped($1))"
            }
        }
        guard let port = ports.redis, let address = port.addresses.first else { return }
        let authority = port.isTLS ? ports.authority : nil
        let login = [user, password].map { ObjectKey.percentEncoded($0, keeping: "-_.") }
        let url = "\(port.isTLS ? "rediss" : "redis")://\(login[0]):\(login[1])@\(address)"
        let words =
            ["redis-cli", "-h", address.host, "-p", "\(address.port)", "--user", user]
            + (port.isTLS ? ["--tls"] : []) + (authority.map { ["--cacert", $0] } ?? [])
        let command =
            "REDISCLI_AUTH=" + ([password] + words).map(Self.quoted).joined(separator: " ")
        let value: OutputValue = [
            "url": .text(url), "ca_file": .optional(authority), "command": .text(command),
        ]
        sections.append(("redis", "Redis: a command and a URL", value, [command, url]))
    }

    var fields: [OutputValue.Field] { sections.map { .init(name: $0.name, value: $0.value) } }

    var text: String {
        sections.flatMap { ["", "# " + $0.title] + $0.lines }.joined(separator: "\n")
    }

    /// The pairs that have a value.
    static func present(_ pairs: KeyValuePairs<String, String?>) -> Pairs {
        pairs.compactMap { name, value in value.map { (name, $0) } }
    }

    private mutating func add(
        _ name: String,
        _ title: String,
        _ pairs: Pairs,
        line: (String, String) -> String
    ) {
        let value = OutputValue.fields(pairs.map { .init(name: $0.name, value: .text($0.value)) })
        sections.append((name, title, value, pairs.map { line($0.name, $0.value) }))
    }

    /// One word of a POSIX shell.
    private static func quoted(_ text: String) -> String {
        let isPlain = text.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "_-.,:/@".contains($0))
        }
        return isPlain ? text : "'" + text.replacing("'", with: #"'\''"#) + "'"
    }
}
