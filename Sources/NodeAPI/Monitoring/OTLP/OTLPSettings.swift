internal import FoundationEssentials
internal import MartletFormats
public import MartletNodeRuntime

/// The tracing settings in a process's `OTEL_*` variables.
///
/// The headers and the endpoint's query may be secrets, so the description has only ``endpointLabel``.
public struct OTLPSettings: Sendable, CustomStringConvertible {
    enum Encoding: Sendable { case protobuf, json }

    /// A PEM file, and the variable that names it.
    public struct File: Sendable, Equatable {
        public let path: String
        public let variable: String
    }

    /// The URL that spans are posted to.
    let endpoint: String

    /// The endpoint without its query, for logs.
    public let endpointLabel: String
    public let sampler: TraceSampler

    /// The CAs that the collector's certificate must chain to; nil for the system's.
    public let authorityFile: File?
    public let clientCertificateFile: File?
    public let clientKeyFile: File?

    let headers: [(key: String, value: String)]
    let encoding: Encoding
    let usesGzip: Bool

    /// The limit for one HTTP request, and for one batch with all its retries.
    let requestTimeout: Duration
    let exportTimeout: Duration
    let scheduleDelay: Duration
    let queueSize: Int
    let batchSize: Int

    /// From `OTEL_RESOURCE_ATTRIBUTES` and then `OTEL_SERVICE_NAME`; later ones take precedence.
    private let resourceOverrides: [(key: String, value: String)]

    /// The headers that describe the request itself, which the exporter sets.
    private static let reservedHeaders: Set = [
        "connection", "content-encoding", "content-length", "content-type", "transfer-encoding",
    ]

    public var description: String { "OTLP to \(endpointLabel)" }

    /// Returns the settings, or nil if tracing is off.
    ///
    /// Unlike in an SDK, tracing is off by default: it needs an endpoint or `OTEL_TRACES_EXPORTER=otlp`.
    public static func read(
        from environment: [String: String]
    ) throws(InvalidOTelVariable) -> OTLPSettings? {
        var variables = OTelVariables(environment)
        var settings: OTLPSettings?
        if isEnabled(&variables), let endpoint = endpoint(&variables) {
            settings = OTLPSettings(endpoint, &variables)
        }
        if let failure = variables.failure { throw failure }
        return settings
    }

    private init(_ url: String, _ variables: inout OTelVariables) {
        endpoint = url
        endpointLabel = String(url.prefix { $0 != "?" })
        sampler = Self.sampler(&variables)
        authorityFile = Self.file("CERTIFICATE", variables)
        clientCertificateFile = Self.file("CLIENT_CERTIFICATE", variables)
        clientKeyFile = Self.file("CLIENT_KEY", variables)
        headers = variables.pairs(variables.exporterVariable("HEADERS"), where: Self.isValidHeader)
        let protocols = ["http/protobuf", "http/json"]
        let name = variables.choice(variables.exporterVariable("PROTOCOL"), of: protocols)
        encoding = name == "http/json" ? .json : .protobuf
        let compression = variables.exporterVariable("COMPRESSION")
        usesGzip = variables.choice(compression, of: ["gzip", "none"]) == "gzip"
        requestTimeout = variables.timeout(variables.exporterVariable("TIMEOUT")) ?? .seconds(10)
        exportTimeout = variables.timeout("OTEL_BSP_EXPORT_TIMEOUT") ?? .seconds(30)
        let delay = variables.duration("OTEL_BSP_SCHEDULE_DELAY") ?? .seconds(5)
        scheduleDelay = max(delay, OTLPLimits.scheduleDelayMin)
        let queued = variables.integer("OTEL_BSP_MAX_QUEUE_SIZE", in: 1...OTLPLimits.queuedSpansMax)
        queueSize = queued ?? 2_048
        let batchSizes = 1...min(queueSize, OTLPLimits.batchSpansMax)
        batchSize =
            variables.integer("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", in: batchSizes)
            ?? min(512, queueSize)
        let serviceName = variables["OTEL_SERVICE_NAME"].map { [(key: "service.name", value: $0)] }
        resourceOverrides = variables.pairs("OTEL_RESOURCE_ATTRIBUTES") + (serviceName ?? [])
    }

    /// The node's own resource attributes, replaced and extended by those of the variables.
    func resource(over defaults: [(key: String, value: String)]) -> [SpanAttribute] {
        let merged = Dictionary((defaults + resourceOverrides).map { ($0.key, $0.value) }) { $1 }
        return merged.sorted { $0.key < $1.key }.map { .text($0.key, $0.value) }
    }

    private static func isEnabled(_ variables: inout OTelVariables) -> Bool {
        guard variables.choice("OTEL_SDK_DISABLED", of: ["true", "false"]) != "true" else {
            return false
        }
        let name = "OTEL_TRACES_EXPORTER"
        let exporters = (variables[name] ?? "").lowercased().split { $0 == "," || $0.isWhitespace }
        if exporters.contains(where: { $0 != "otlp" && $0 != "none" }) {
            variables.reject(name, expected: "otlp or none")
        }
        guard !exporters.contains("none") else { return false }
        return exporters.contains("otlp")
            || variables[variables.exporterVariable("ENDPOINT")] != nil
    }

    private static func endpoint(_ variables: inout OTelVariables) -> String? {
        let name = variables.exporterVariable("ENDPOINT")
        let text = variables[name] ?? "http://localhost:4318"
        guard var url = URLComponents(string: text, encodingInvalidCharacters: false),
            let scheme = url.scheme?.lowercased(), scheme == "http" || scheme == "https",
            url.host?.isEmpty == false, url.user == nil, url.password == nil,
            (1...65_535).contains(url.port ?? 80)
        else {
            variables.reject(
                name,
                expected: "an http or https URL without a user name, such as http://collector:4318"
            )
            return nil
        }
        let path = url.percentEncodedPath
        if name == "OTEL_EXPORTER_OTLP_ENDPOINT" {
            url.percentEncodedPath = path + (path.hasSuffix("/") ? "v1/traces" : "/v1/traces")
        } else if path.isEmpty {
            url.percentEncodedPath = "/"
        }
        url.scheme = scheme
        url.fragment = nil
        return url.string
    }

    private static func sampler(_ variables: inout OTelVariables) -> TraceSampler {
        let roots = ["always_on", "always_off", "traceidratio"]
        let names = roots + roots.map { "parentbased_\($0)" }
        let name = variables.choice("OTEL_TRACES_SAMPLER", of: names) ?? "parentbased_always_on"
        var ratio: Double = name.hasSuffix("always_off") ? 0 : 1
        if name.hasSuffix("traceidratio") {
            ratio = variables.ratio("OTEL_TRACES_SAMPLER_ARG") ?? 1
        }
        return TraceSampler(ratio: ratio, followsParent: name.hasPrefix("parentbased_"))
    }

    private static func file(_ option: String, _ variables: OTelVariables) -> File? {
        let name = variables.exporterVariable(option)
        return variables[name].map { File(path: $0, variable: name) }
    }

    /// A name must be a token and a value must have no control characters (RFC 9110, section 5).
    private static func isValidHeader(_ name: String, _ value: String) -> Bool {
        !reservedHeaders.contains(name.lowercased())
            && name.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "!#$%&'*+-.^_`|~".contains($0))
            }
            && value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7f }
    }
}
