internal import FoundationEssentials
internal import MartletModel
internal import MartletNodeSettings
internal import MartletOTLP
internal import MartletPKI
internal import MartletSessions
internal import MartletTelemetry
internal import NIOSSL

extension NodeConfiguration {
    /// Starts to export spans if the `OTEL_*` variables ask for it.
    ///
    /// Invalid variables and unreadable files are logged, and never stop the node.
    func startTracing(log: Log) -> (shared: NodeTracing, exporter: OTLPExporter)? {
        let (settings, warnings) = OTLPSettings.read(from: ProcessInfo.processInfo.environment)
        for warning in warnings {
            log.tell(LogRecord(.warn, warning.message, [.text("setting", warning.variable)]))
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
            let reason = "\(error)"
            let message = "tracing is off because its TLS files or its proxy cannot be used"
            log.tell(LogRecord(.warn, message, [.text("reason", reason)]))
            return nil
        }
        log.tell(LogRecord(.info, "tracing is on", [.text("endpoint", settings.endpointLabel)]))
        let shared = NodeTracing(
            sampler: settings.sampler,
            queue: exporter.queue,
            requestsPerSecond: tracedRequestsPerSecond
        )
        return (shared, exporter)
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
