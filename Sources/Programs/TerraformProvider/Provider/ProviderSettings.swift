import FoundationEssentials
import MartletAdminClient
import MartletClientCore
import MartletResources
import NIOSSL

/// Turns the `provider "martlet"` block and the environment into a client's configuration.
struct ProviderSettings {
    static let summary = "Manages a Martlet cluster through its admin API."

    static let attributes = [
        Attribute(
            "endpoints",
            .stringList,
            .optional,
            "The nodes' HTTP ports as `https://HOST:PORT` or `http://HOST:PORT`, tried in order. "
                + "Default: `MARTLET_HTTP_ENDPOINTS`, separated by commas."
        ),
        Attribute(
            "user",
            .string,
            .optional,
            "The login, such as `admin` or `acme/admin`. Default: `MARTLET_USER`."
        ),
        Attribute(
            "password",
            .string,
            .optional,
            "The password of `user`. Default: `MARTLET_PASSWORD`.",
            isSensitive: true
        ),
        Attribute(
            "token",
            .string,
            .optional,
            "An OIDC token, instead of `user`. Default: `MARTLET_TOKEN`.",
            isSensitive: true
        ),
        Attribute(
            "ca_certificate",
            .string,
            .optional,
            "The CA certificates to trust, in PEM. Default: the system's."
        ),
        Attribute(
            "client_certificate",
            .string,
            .optional,
            "A client certificate in PEM. Without `user` or `token`, it is the login."
        ),
        Attribute(
            "client_key",
            .string,
            .optional,
            "The private key of `client_certificate`, in PEM.",
            isSensitive: true
        ),
        Attribute(
            "retry_seconds",
            .integer(0...3_600),
            .optional,
            "How long a request is retried while no node can serve it. Default: \(retrySeconds)."
        ),
    ]

    private static let retrySeconds: Int64 = 30

    let block: Object
    let environment: [String: String]

    func configuration() throws(Problem) -> AdminClient.Configuration {
        for attribute in Self.attributes { try attribute.validate(block[attribute.name]) }
        let (endpoints, usesTLS) = try endpoints()
        var configuration = AdminClient.Configuration(
            endpoints: endpoints,
            tls: try tls(isUsed: usesTLS),
            credentials: try credentials()
        )
        configuration.retryPeriod = .seconds(block["retry_seconds"].integer ?? Self.retrySeconds)
        return configuration
    }

    private func variable(_ name: String) -> String? {
        environment[name].flatMap { $0.isEmpty ? nil : $0 }
    }

    private func endpoints() throws(Problem) -> ([Endpoint], usesTLS: Bool) {
        let invalid = { (detail: String) in
            Problem("Invalid endpoints", detail, attribute: "endpoints")
        }
        let listed = variable("MARTLET_HTTP_ENDPOINTS")?.split { $0 == "," || $0.isWhitespace }
        let texts =
            block["endpoints"] == .null
            ? listed?.map(String.init) ?? [] : block["endpoints"].strings
        guard !texts.isEmpty else {
            throw invalid(
                "Set endpoints or MARTLET_HTTP_ENDPOINTS, as in [\"https://n1.example.com:8443\"]."
            )
        }
        var (endpoints, schemes) = ([Endpoint](), Set<String>())
        for (index, text) in texts.enumerated() {
            // The text is not quoted, because a URL can contain a password.
            guard let url = URLComponents(string: text), let scheme = url.scheme?.lowercased(),
                let defaultPort = ["http": 80, "https": 443][scheme],
                let host = url.host?.filter({ $0 != "[" && $0 != "]" }), !host.isEmpty,
                (1...65_535).contains(url.port ?? defaultPort), ["", "/"].contains(url.path),
                url.user == nil, url.query == nil
            else {
                throw invalid(
                    "Endpoint \(index + 1) must be https://HOST:PORT or http://HOST:PORT."
                )
            }
            endpoints.append(Endpoint(host: host, port: url.port ?? defaultPort))
            schemes.insert(scheme)
        }
        guard schemes.count == 1 else {
            throw invalid("Use either https or http for all endpoints.")
        }
        return (endpoints, schemes == ["https"])
    }

    private func tls(isUsed: Bool) throws(Problem) -> TLSConfiguration? {
        let names = ["ca_certificate", "client_certificate", "client_key"]
        let summary = "Invalid TLS settings"
        guard isUsed else {
            guard let name = names.first(where: { block[$0] != .null }) else { return nil }
            throw Problem(summary, "\(name) needs https endpoints.", attribute: name)
        }
        do {
            return try .adminClient(
                authority: block["ca_certificate"].string,
                certificate: block["client_certificate"].string,
                key: block["client_key"].string
            )
        } catch {
            throw Problem(summary, "\(error). Give each file's contents, as in file(\"ca.pem\").")
        }
    }

    /// A login in the block takes precedence over one in the environment.
    private func credentials() throws(Problem) -> AdminClient.Credentials? {
        let summary = "Invalid login"
        var (user, token) = (block["user"].string, block["token"].string)
        if user == nil, token == nil, block["client_certificate"] == .null {
            (user, token) = (variable("MARTLET_USER"), variable("MARTLET_TOKEN"))
        }
        // One of the two variables may be empty, as in a template that passes both.
        let isVariableEmpty = ["MARTLET_USER", "MARTLET_TOKEN"].contains { environment[$0] == "" }
        let lacksLogin = user == nil && token == nil && block["client_certificate"] == .null
        if user == "" || token == "" || lacksLogin && isVariableEmpty {
            throw Problem(
                summary,
                "The user or token is empty. Give a value, or remove it and its variable."
            )
        }
        guard user == nil || token == nil else {
            throw Problem(summary, "Give either a user or a token, not both.")
        }
        guard let user else {
            guard block["password"] == .null else {
                throw Problem(summary, "A password needs user or MARTLET_USER.")
            }
            // A file's line break would make the header invalid.
            return token.map { .token($0.filter { !$0.isWhitespace }) }
        }
        guard let password = block["password"].string ?? variable("MARTLET_PASSWORD") else {
            throw Problem(summary, "User \(user) needs password or MARTLET_PASSWORD.")
        }
        return .password(user: user, password: password)
    }
}
