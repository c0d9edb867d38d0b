internal import FoundationEssentials
internal import MartletFormats
internal import MartletHost
internal import MartletModel
internal import NIOSSL

/// The address of an API server, and the credentials for it.
public struct KubernetesConfiguration: Sendable {
    /// Why there is no usable configuration; it never quotes a credential.
    public struct Failure: Error, Equatable, CustomStringConvertible {
        public let description: String
    }

    enum Token: Equatable {
        case text(String)

        /// Read for each request, because the kubelet rotates it.
        case file(String)
    }

    private static let serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

    /// A URL without a trailing slash.
    public let server: String

    /// The namespace of the Pod, or of the kubeconfig's context.
    public let namespace: String
    var token: Token?
    var tls = TLSConfiguration.makeClientConfiguration()

    /// The configuration that Kubernetes gives a Pod.
    public static func inCluster(environment: [String: String]) throws(Failure) -> Self {
        guard let host = environment["KUBERNETES_SERVICE_HOST"],
            let port = environment["KUBERNETES_SERVICE_PORT"]
        else {
            throw Failure(description: "not running in a Pod: give --kubeconfig or set KUBECONFIG")
        }
        var configuration = Self(
            server: "https://\(host.contains(":") ? "[\(host)]" : host):\(port)",
            namespace: try trimmedText(of: "\(serviceAccount)/namespace"),
            token: .file("\(serviceAccount)/token")
        )
        configuration.tls.trustRoots = .certificates(
            try certificates(read("\(serviceAccount)/ca.crt"), "ca.crt")
        )
        return configuration
    }

    /// Reads one context of a kubeconfig file; nil selects its current context.
    public static func kubeconfig(at path: String, context: String? = nil) throws(Failure) -> Self {
        let text = String(decoding: try read(path), as: UTF8.self)
        let file: JSONValue
        do {
            file = JSONValue(try YAMLNode.parse(text), numbersAsText: true)
        } catch {
            throw Failure(description: "\(path):\(error.line): \(error.reason)")
        }
        func entry(_ kind: String, _ name: String?) throws(Failure) -> JSONValue {
            let found = file[kind + "s"]?.elements?.first { $0["name"]?.scalarText == name }
            guard let entry = found?[kind] else {
                throw Failure(description: "\(path) has no \(kind) '\(name ?? "")'")
            }
            return entry
        }
        let selected = try entry("context", context ?? file["current-context"]?.scalarText)
        return try Self(
            cluster: entry("cluster", selected["cluster"]?.scalarText),
            user: entry("user", selected["user"]?.scalarText),
            namespace: selected["namespace"]?.scalarText ?? "default",
            folder: path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        )
    }

    func authorization() throws(Failure) -> String? {
        switch token {
        case .text(let text): "Bearer \(text)"
        case .file(let path): "Bearer \(try Self.trimmedText(of: path))"
        case nil: nil
        }
    }

    /// Far above any kubeconfig or CA bundle.
    private static let fileBytesMax = 64 << 20

    private static func read(_ path: String) throws(Failure) -> [UInt8] {
        do throws(FileError) {
            return try FileSystem.read(path, bytesMax: fileBytesMax)
        } catch {
            throw Failure(description: "cannot read \(path): \(error.reason)")
        }
    }

    private static func trimmedText(of path: String) throws(Failure) -> String {
        String(decoding: try read(path), as: UTF8.self).filter { !$0.isWhitespace }
    }

    private static func certificates(
        _ pem: [UInt8],
        _ name: String
    ) throws(Failure) -> [NIOSSLCertificate] {
        guard let found = try? NIOSSLCertificate.fromPEMBytes(pem), !found.isEmpty else {
            throw Failure(description: "\(name) is not a PEM certificate")
        }
        return found
    }
}

extension KubernetesConfiguration {
    /// Relative paths start at the kubeconfig's folder, as for kubectl.
    private init(
        cluster: JSONValue,
        user: JSONValue,
        namespace: String,
        folder: String
    ) throws(Failure) {
        func path(_ value: JSONValue?) -> String? {
            value?.string.map { $0.hasPrefix("/") ? $0 : folder + $0 }
        }
        func bytes(_ entry: JSONValue, _ name: String) throws(Failure) -> [UInt8]? {
            if let encoded = entry[name + "-data"]?.string {
                guard let data = Data(base64Encoded: encoded) else {
                    throw Failure(description: "\(name)-data is not base64")
                }
                return Array(data)
            }
            guard let path = path(entry[name]) else { return nil }
            return try Self.read(path)
        }
        // Ignoring one of these would connect as another user, or by another route.
        let unsupported = ["exec", "auth-provider", "username", "as", "proxy-url"]
        if let name = unsupported.first(where: { (user[$0] ?? cluster[$0] ?? .null) != .null }) {
            throw Failure(
                description: "the kubeconfig field '\(name)' is not supported: "
                    + (name == "proxy-url"
                        ? "set HTTPS_PROXY and MARTLET_USE_PROXY=true"
                        : "use a token or a client certificate")
            )
        }
        guard let url = cluster["server"]?.string, url.contains(/^https?:\/\/./) else {
            throw Failure(description: "the kubeconfig's server must be an http or https URL")
        }
        self.init(
            server: url.hasSuffix("/") ? String(url.dropLast()) : url,
            namespace: namespace,
            token: path(user["tokenFile"]).map(Token.file)
                ?? user["token"]?.scalarText.map(Token.text)
        )
        if let pem = try bytes(cluster, "certificate-authority") {
            tls.trustRoots = .certificates(try Self.certificates(pem, "certificate-authority"))
        }
        if cluster["insecure-skip-tls-verify"] == .bool(true) {
            tls.certificateVerification = .none
        }
        guard let pem = try bytes(user, "client-certificate") else { return }
        tls.certificateChain = try Self.certificates(pem, "client-certificate").map {
            .certificate($0)
        }
        guard let keyPEM = try bytes(user, "client-key"),
            let key = try? NIOSSLPrivateKey(bytes: keyPEM, format: .pem)
        else { throw Failure(description: "client-key is missing, or is not a PEM private key") }
        tls.privateKey = .privateKey(key)
    }
}
