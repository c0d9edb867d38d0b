import FoundationEssentials
import MartletCLISupport
import MartletHost

/// Translates the properties of a Java or librdkafka client into the fields of a context.
///
/// Every security setting is applied or rejected.
struct KafkaClientSettings {
    private typealias Entry = PropertiesFile.Entry

    /// The values that ask for what every connection does.
    private static let defaults = [
        "ssl.endpoint.identification.algorithm": "https",
        "enable.ssl.certificate.verification": "true",
        "ssl.protocol": "tls",
    ]

    /// These only say how to open files, which are recognized by their content and never encrypted.
    private static let storeSettings = [
        "ssl.truststore.type", "ssl.truststore.password", "ssl.keystore.type",
        "ssl.keystore.password",
        "ssl.key.password",
    ]

    /// The fields, starting with the command's options, which override the file.
    private(set) var fields: [Context.Field: String]

    /// The passwords and PEM in the file itself, by the field that must name a file with them.
    private(set) var contents: [Context.Field: String] = [:]
    private var file: PropertiesFile
    private let path: String

    /// The settings without a meaning for a context, such as `acks`.
    ///
    /// A name without a value is left out, because it may be a key in base64.
    var unusedNames: [String] {
        file.entries.filter { $0.value.value.contains { $0 != "=" } }.keys.sorted()
    }

    init(
        path: String,
        ignoring ignored: [String],
        options: [Context.Field: String]
    ) throws(CLIError) {
        self.path = path
        fields = options
        file = try PropertiesFile(path: path)
        for name in ignored { try file.take(name) }
        let setting = try file.take("security.protocol")
        let security = setting?.value.uppercased() ?? "PLAINTEXT"
        if let setting, !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(security) {
            throw setting.rejected(
                "expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
                fix: "correct it; quotes and comments on its line are part of the value"
            )
        }
        try readBrokers(security: security)
        if security.hasSuffix("SSL") { try readTLS() }
        if let setting, security.hasPrefix("SASL") { try readLogin(requiredBy: setting) }
        try rejectRemainingSecurity(security: security)
    }

    private mutating func readBrokers(security: String) throws(CLIError) {
        guard let entry = try file.take("bootstrap.servers", "metadata.broker.list"),
            fields[.kafkaEndpoints] == nil, fields[.endpoints] == nil
        else { return }
        var addresses: [String] = []
        for broker in EndpointList.split(entry.value) {
            let parts = broker.split(
                separator: "://",
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            guard parts.count == 1 || parts[0].uppercased() == security else {
                throw entry.rejected(
                    "a broker's prefix differs from security.protocol, which is \(security)",
                    fix: "set security.protocol, or remove the prefix"
                )
            }
            let address = String(parts[parts.count - 1])
            guard address.allSatisfy({ $0.isLetter || $0.isNumber || ".-_:[]%".contains($0) })
            else {
                throw entry.rejected(
                    "expected HOST:PORT,...",
                    fix: "remove quotes, comments and placeholders from its line"
                )
            }
            let hasPort = address.contains(":") && !address.hasSuffix("]")
            addresses.append(hasPort ? address : "\(address):\(Service.kafka.defaultPort)")
        }
        fields[.kafkaEndpoints] = addresses.joined(separator: ",")
    }

    private mutating func readTLS() throws(CLIError) {
        for name in Self.storeSettings { try file.take(name) }
        let authority = try file.take(
            "ssl.truststore.location",
            "ssl.ca.location",
            "ssl.truststore.certificates",
            "ssl.ca.pem"
        )
        // For librdkafka, `probe` means the system's authorities.
        if authority?.value != "probe" { try setPEM(.cacert, from: authority) }
        if fields[.cacert] == nil, contents[.cacert] == nil {
            fields[.cacert] = try Self.systemAuthorities()
        }
        let certificate = try file.take(
            "ssl.certificate.location",
            "ssl.keystore.certificate.chain",
            "ssl.certificate.pem"
        )
        let key = try file.take("ssl.key.location", "ssl.keystore.key", "ssl.key.pem")
        let store = try certificate == nil || key == nil ? file.take("ssl.keystore.location") : nil
        try setPEM(.cert, from: certificate ?? store)
        try setPEM(.key, from: key ?? store)
    }

    /// Red Hat has a bundle, and the other distributions a hashed directory.
    private static func systemAuthorities() throws(CLIError) -> String {
        let files = [
            ProcessInfo.processInfo.environment["SSL_CERT_FILE"] ?? "", "/etc/pki/tls/cert.pem",
        ]
        for file in files where try TextFile.isReachable(file) { return file }
        return "/etc/ssl/certs"
    }

    private mutating func setPEM(_ field: Context.Field, from entry: Entry?) throws(CLIError) {
        guard let entry, fields[field] == nil else { return }
        guard entry.name.hasSuffix(".location") else {
            guard !KeyStoreConversion.isEncrypted(entry.value) else {
                throw entry.rejected(
                    "the key is encrypted; save it as encrypted.key, convert it, and add --key converted.key",
                    fix: "openssl pkey -in encrypted.key -out converted.key"
                )
            }
            // Continued lines have lost their line breaks.
            let lines = entry.value.split(separator: "-----").map(\.trimmed).flatMap {
                part -> [String] in
                part.hasPrefix("BEGIN ") || part.hasPrefix("END ")
                    ? ["-----\(part)-----"]
                    : part.split(whereSeparator: \.isWhitespace).map(String.init)
            }
            contents[field] = lines.joined(separator: "\n")
            return
        }
        // Kafka starts at the working directory, but a downloaded folder has its files side by side.
        var location = ContextStore().absolute(entry.value, from: ".")
        if try !TextFile.isReachable(location) {
            location = ContextStore().absolute(entry.value, from: FilePath(path).directory)
        }
        try KeyStoreConversion.requirePEM(at: location, for: field, namedBy: entry)
        fields[field] = location
    }

    private mutating func readLogin(requiredBy security: Entry) throws(CLIError) {
        let named = try file.take("sasl.mechanism", "sasl.mechanisms")
        let jaas = try file.take("sasl.jaas.config")
        var (user, password) = try (
            file.take("sasl.username")?.value, file.take("sasl.password")?.value
        )
        guard fields[.tokenFile]?.isEmpty != false else { return }
        let name = fields[.saslMechanism] ?? named?.value ?? "GSSAPI, Kafka's default,"
        guard let mechanism = SASLMechanismName(argument: name) else {
            throw (named ?? security).rejected(
                "the mechanism \(name) is not PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512",
                fix: name.uppercased() == "OAUTHBEARER"
                    ? "save a token from your identity provider, and add --token-file FILE"
                    : "add --sasl-mechanism SCRAM-SHA-256 --user NAME --password-file FILE"
            )
        }
        fields[.saslMechanism] = mechanism.rawValue
        guard fields[.user] == nil || fields[.passwordFile] == nil else { return }
        let (source, fix) = (jaas ?? security, "add --user NAME --password-file FILE")
        if let jaas {
            guard let login = Self.login(inJAAS: jaas.value) else {
                throw jaas.rejected(
                    "expected one login module with only a username and a password",
                    fix: fix
                )
            }
            guard user ?? login.user == login.user, password ?? login.password == login.password
            else {
                throw jaas.rejected("it differs from sasl.username or sasl.password", fix: fix)
            }
            (user, password) = (login.user, login.password)
        }
        guard let chosen = fields[.user] ?? user else {
            throw source.rejected("the file names no user", fix: fix)
        }
        fields[.user] = chosen
        guard fields[.passwordFile] == nil, let password, user ?? chosen == chosen else { return }
        guard !password.contains(where: \.isNewline),
            ![chosen, password].contains(where: { $0.wholeMatch(of: /(?:\$|\{)\{.*\}/) != nil })
        else { throw source.rejected("the login has a placeholder or a line break", fix: fix) }
        contents[.passwordFile] = password
    }

    /// Parses `MODULE required username="a" password="b";`.
    private static func login(inJAAS text: String) -> (user: String, password: String)? {
        guard let head = text.prefixMatch(of: /[A-Za-z0-9_.]+LoginModule\s+[A-Za-z]+/) else {
            return nil
        }
        var rest = text[head.range.upperBound...]
        var options: [Substring: String] = [:]
        // Escapes of letters and digits stand for control characters, and are rejected.
        let option = /\s*(\w+)\s*=\s*(?:"((?:[^"\\]|\\\W)*)"|'((?:[^'\\]|\\\W)*)'|([^\s;"'\\]+))/
        while let match = rest.prefixMatch(of: option) {
            let value: Substring = [match.2, match.3, match.4].compactMap(\.self).first ?? ""
            options[match.1] = String(value).replacing(/\\(.)/) { $0.1 }
            rest = rest[match.range.upperBound...]
        }
        guard ["", ";"].contains(rest.trimmed), options.count == 2, let user = options["username"],
            let password = options["password"]
        else { return nil }
        return (user, password)
    }

    private mutating func rejectRemainingSecurity(security: String) throws(CLIError) {
        for (name, value) in Self.defaults where file.entries[name]?.value.lowercased() == value {
            try file.take(name)
        }
        let words: Set<Substring> = ["ssl", "tls", "sasl", "security"]
        let names = file.entries.keys.sorted().filter { name in
            !name.hasPrefix("schema.registry.")
                && !words.isDisjoint(with: name.lowercased().split { !$0.isLetter })
                || Suggestion.nearest(to: name, among: ["security.protocol"]) != nil
        }
        guard !names.isEmpty else { return }
        throw CLIError(
            failure: "\(path): cannot apply \(names.joined(separator: ", "))",
            cause: "a context with security.protocol=\(security) has no such setting; "
                + "with TLS it always verifies certificates and host names",
            fix: "to go without, add" + names.map { " --ignore-property \($0)" }.joined()
        )
    }
}

extension KafkaClientSettings {
    /// The reverse: the properties of a login, which differ because librdkafka rejects Java's names.
    static func properties(
        for port: ClientPorts.Port,
        authority: String?,
        user: String,
        password: String
    ) -> (java: ClientSettings.Pairs, librdkafka: ClientSettings.Pairs) {
        let authority = port.isTLS ? authority : nil
        let common = ClientSettings.present([
            "bootstrap.servers": port.addresses.map(\.description).joined(separator: ","),
            "security.protocol": port.isTLS ? "SASL_SSL" : "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-256",
        ])
        let login = [user, password].map { $0.replacing(/["\\]/) { "\\" + $0.0 } }
        let java = ClientSettings.present([
            "sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required "
                + "username=\"\(login[0])\" password=\"\(login[1])\";",
            "ssl.truststore.type": authority == nil ? nil : "PEM",
            "ssl.truststore.location": authority,
        ])
        let librdkafka = ClientSettings.present([
            "sasl.username": user, "sasl.password": password, "ssl.ca.location": authority,
        ])
        return (common + java, common + librdkafka)
    }
}
