import MartletFormats
import MartletNodeRuntime
import Testing

@testable import MartletMonitoring

struct OTLPSettingsTests {
    private static let endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT"
    private static let tracesEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"

    /// The settings with an endpoint.
    private func read(_ variables: [String: String]) throws -> OTLPSettings {
        let base = [Self.endpoint: "http://collector.invalid:4318"]
        return try #require(try OTLPSettings.read(from: base.merging(variables) { $1 }))
    }

    @Test(arguments: [
        [:], [endpoint: " "], ["OTEL_SERVICE_NAME": "a", "OTEL_TRACES_SAMPLER": "always_on"],
        ["OTEL_EXPORTER_OTLP_METRICS_ENDPOINT": "http://a"],
        [endpoint: "http://a", "OTEL_SDK_DISABLED": "TRUE"],
        [endpoint: "http://a", "OTEL_TRACES_EXPORTER": "none"],
    ])
    func tracingIsOffUnlessItIsAskedFor(_ variables: [String: String]) throws {
        #expect(try OTLPSettings.read(from: variables) == nil)
    }

    @Test(arguments: [
        (["OTEL_TRACES_EXPORTER": "OTLP"], "http://localhost:4318/v1/traces"),
        ([endpoint: "http://a:1"], "http://a:1/v1/traces"),
        ([endpoint: " HTTPS://a/base/ \r"], "https://a/base/v1/traces"),
        ([endpoint: "http://[::1]:2/b?k=v#f"], "http://[::1]:2/b/v1/traces?k=v"),
        ([endpoint: "http://a", tracesEndpoint: "http://b:3"], "http://b:3/"),
        ([endpoint: "http://a", tracesEndpoint: ""], "http://a/v1/traces"),
        ([tracesEndpoint: "http://b/spans"], "http://b/spans"),
    ])
    func onlyTheGeneralEndpointGetsAPath(_ variables: [String: String], _ url: String) throws {
        #expect(try OTLPSettings.read(from: variables)?.endpoint == url)
    }

    @Test(arguments: [
        "collector:4318", "grpc://a", "http://", "http://a:99999", "http://a b", "http+unix://a",
        "https://user:secret@a",
    ])
    func anInvalidEndpointIsRejected(_ url: String) { anInvalidValueIsRejected(Self.endpoint, url) }

    @Test func theDefaultsAreThoseOfTheSpecification() throws {
        let settings = try read([:])
        #expect(settings.encoding == .protobuf && !settings.usesGzip)
        #expect(settings.sampler == TraceSampler(ratio: 1, followsParent: true))
        #expect(settings.requestTimeout == .seconds(10) && settings.exportTimeout == .seconds(30))
        #expect(settings.scheduleDelay == .seconds(5))
        #expect(settings.queueSize == 2_048 && settings.batchSize == 512)
    }

    @Test func theVariablesForTracesTakePrecedence() throws {
        let settings = try read([
            "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc",
            "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL": "http/json",
            "OTEL_EXPORTER_OTLP_TIMEOUT": "1", "OTEL_EXPORTER_OTLP_TRACES_TIMEOUT": "0",
            "OTEL_EXPORTER_OTLP_COMPRESSION": "GZIP", "OTEL_EXPORTER_OTLP_CERTIFICATE": "ca.pem",
            "OTEL_BSP_MAX_QUEUE_SIZE": "100", "OTEL_BSP_SCHEDULE_DELAY": "0",
        ])
        #expect(settings.encoding == .json && settings.usesGzip)
        #expect(
            settings.requestTimeout > .seconds(86_400) && settings.authorityFile?.path == "ca.pem"
        )
        #expect(settings.batchSize == 100 && settings.scheduleDelay == OTLPLimits.scheduleDelayMin)
    }

    @Test(arguments: [
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"), ("OTEL_EXPORTER_OTLP_COMPRESSION", "zstd"),
        ("OTEL_EXPORTER_OTLP_TIMEOUT", "10s"), ("OTEL_BSP_EXPORT_TIMEOUT", "-1"),
        ("OTEL_BSP_SCHEDULE_DELAY", "99999999999999999999"), ("OTEL_BSP_MAX_QUEUE_SIZE", "0"),
        ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "2049"), ("OTEL_TRACES_SAMPLER", "xray"),
        ("OTEL_TRACES_EXPORTER", "zipkin"), ("OTEL_SDK_DISABLED", "1"),
        ("OTEL_RESOURCE_ATTRIBUTES", "a=1,b"), ("OTEL_RESOURCE_ATTRIBUTES", "a=%zz"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "a=1,Authorization: Bearer secret"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "a=secret%0D%0Ab: c"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "content-length=1"),
        ("OTEL_TRACES_SAMPLER_ARG", "nan"), ("OTEL_TRACES_SAMPLER_ARG", "1.5"),
    ])
    func anInvalidValueIsRejected(_ name: String, _ value: String) {
        let error = #expect(throws: InvalidOTelVariable.self) {
            try read(["OTEL_TRACES_SAMPLER": "traceidratio"].merging([name: value]) { $1 })
        }
        #expect(error?.variable == name && error?.expected.contains("secret") == false)
    }

    @Test(arguments: [
        ("always_on", "0.5", 1.0, false), ("always_off", "", 0.0, false),
        ("traceidratio", "0.25", 0.25, false), ("parentbased_traceidratio", "1e-2", 0.01, true),
        ("parentbased_always_off", "", 0.0, true),
    ])
    func theSamplerHasARatio(
        _ name: String,
        _ argument: String,
        _ ratio: Double,
        _ follows: Bool
    )
        throws
    {
        let settings = try read([
            "OTEL_TRACES_SAMPLER": name, "OTEL_TRACES_SAMPLER_ARG": argument,
        ])
        #expect(settings.sampler == TraceSampler(ratio: ratio, followsParent: follows))
    }

    @Test func listsArePercentDecodedAndSecretsAreNotDescribed() throws {
        let settings = try read([
            Self.endpoint: "http://a/?key=secret",
            "OTEL_EXPORTER_OTLP_HEADERS": " authorization = Basic%20secret== , x-a=b+c d,",
            "OTEL_RESOURCE_ATTRIBUTES": "service.name=lost,zone=a%2Cb,service.version=9",
            "OTEL_SERVICE_NAME": "store",
        ])
        #expect(!"\(settings)".contains("secret"))
        #expect(
            settings.headers.map { "\($0.key): \($0.value)" } == [
                "authorization: Basic secret==", "x-a: b+c d",
            ]
        )
        let resource = settings.resource(over: [("service.version", "1"), ("id", "n1")])
        let expected: [SpanAttribute] = [
            .text("id", "n1"), .text("service.name", "store"), .text("service.version", "9"),
            .text("zone", "a,b"),
        ]
        #expect(resource == expected)
    }
}
