internal import FoundationEssentials
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPKI
internal import NIOSSL

extension NodeConfiguration {
    /// Starts to export spans if the `OTEL_*` variables ask for it.
    func startTracing(log: Log) throws(CLIError) -> (shared: NodeTracing, exporter: OTLPExporter)? {
        let settings: OTLPSettings?
        do {
            settings = try OTLPSettings.read(from: ProcessInfo.processInfo.environment)
        } catch {
            throw Self.tracingError(
                "invalid \(error.variable)",
                cause: "expected \(error.expected)"
            )
        }
        guard let settings else { return nil }
        let resource = [
            (key: "service.name", value: "martlet"), ("service.version", Version.number),
            ("service.instance.id", name), ("martlet.node.id", id.hex),
            ("martlet.cluster.id", cluster.hex),
        ]
        let exporter: OTLPExporter
        do {
            exporter = try OTLPExporter(
                settings,
                tls: settings.tlsConfiguration(),
                resource: resource,
                version: Version.number,
                log: log
            )
        } catch {
            throw error as? CLIError ?? Self.tracingError("cannot export traces", cause: "\(error)")
        }
        log.tell(LogRecord(.info, "tracing is on", [.text("endpoint", settings.endpointLabel)]))
        let shared = NodeTracing(
            sampler: settings.sampler,
            queue: exporter.queue,
            requestsPerSecond: tracedRequestsPerSecond
        )
        return (shared, exporter)
    }

    private static func tracingError(_ failure: String, cause: String) -> CLIError {
        let fix = "correct it, or set OTEL_SDK_DISABLED=true if it is meant for another program"
        return CLIError(failure: failure, cause: cause, fix: fix)
    }
}

extension OTLPSettings {
    fileprivate func tlsConfiguration() throws -> TLSConfiguration {
        var tls = TLSConfiguration.makeClientConfiguration()
        if let file = authorityFile {
            let authorities = try PEMFile.certificates(at: file.path, option: file.variable)
            tls.trustRoots = .certificates(authorities)
        }
        guard clientCertificateFile != nil || clientKeyFile != nil else { return tls }
        guard let certificate = clientCertificateFile, let key = clientKeyFile else {
            throw CLIError(
                failure: "the client certificate for the collector is incomplete",
                cause: "it needs OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and _CLIENT_KEY",
                fix: "set both variables, or neither"
            )
        }
        let identity = try PEMFile.identity(
            certificate: certificate.path,
            key: key.path,
            options: (certificate.variable, key.variable)
        )
        tls.certificateChain = identity.chain.map { .certificate($0) }
        tls.privateKey = .privateKey(identity.key)
        return tls
    }
}
