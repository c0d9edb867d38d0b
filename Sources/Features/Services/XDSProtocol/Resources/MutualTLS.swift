internal import MartletServiceModel

// Envoy gets its certificate by SDS. gRPC does not support SDS, and reads it from files.

extension NamedConfig {
    private static let tls = "envoy.transport_sockets.tls"

    /// Presents the client's certificate, and requires the service's ID of the server.
    static func upstreamTLS(to service: Service, for client: ClientContext) -> NamedConfig {
        let server = StringMatcher(exact: client.trustDomain.id(of: service.name))
        var common = CommonTLSContext(peers: [server], for: client)
        if client.isEnvoy, service.policy.protocol == .grpc { common.alpnProtocols = ["h2"] }
        return NamedConfig(
            name: tls,
            typedConfig: UpstreamTLSContext(commonTlsContext: common).packed
        )
    }

    /// Requires a certificate of the tenant's CA; nil if the service uses plain text.
    ///
    /// HTTP checks the caller for each request, so that a change applies to open connections. TCP has only
    /// the handshake.
    static func downstreamTLS(of service: Service, for client: ClientContext) -> NamedConfig? {
        guard let mtls = service.policy.mtls else { return nil }
        var context = DownstreamTLSContext(requireClientCertificate: BoolValue(value: true))
        if client.isEnvoy {
            let (domain, isTCP) = (client.trustDomain, service.policy.protocol == .tcp)
            let callers = isTCP ? domain.matchers(of: mtls) : [StringMatcher(prefix: domain.prefix)]
            // An empty list would accept everyone, and no service has the empty name.
            let peers = callers.isEmpty ? [StringMatcher(exact: domain.id(of: ""))] : callers
            context.commonTlsContext = CommonTLSContext(peers: peers, for: client)
            context.commonTlsContext?.alpnProtocols = isTCP ? [] : ["h2", "http/1.1"]
            // A resumed session would outlive the certificate that began it.
            context.disableStatelessSessionResumption = true
            context.disableStatefulSessionResumption = true
        } else {
            // A gRPC server rejects a listener that matches names in the handshake.
            context.commonTlsContext = CommonTLSContext(peers: [], for: client)
        }
        return NamedConfig(name: tls, typedConfig: context.packed)
    }
}

extension CommonTLSContext {
    private static let uri: Int64 = 3

    fileprivate init(peers: [StringMatcher], for client: ClientContext) {
        self.init()
        guard client.isEnvoy else {
            let provider = CertificateProvider(instanceName: ResourceName.certificateProvider)
            tlsCertificateProvider = provider
            validationContext = ValidationContext(
                matchSubjectAltNames: peers,
                caCertificateProvider: provider
            )
            return
        }
        tlsCertificateSdsConfigs = [
            SDSSecretConfig(name: ResourceName.identity, sdsConfig: .aggregated)
        ]
        let names = peers.map { SANMatcher(sanType: Self.uri, matcher: $0) }
        combinedValidationContext = CombinedValidation(
            defaultValidationContext: ValidationContext(matchTypedSubjectAltNames: names),
            validationContextSdsConfig: SDSSecretConfig(
                name: ResourceName.trustBundle,
                sdsConfig: .aggregated
            )
        )
    }
}

extension TrustDomain {
    /// The IDs that may call a service; empty if none may.
    func matchers(of mtls: ServicePolicy.MutualTLS) -> [StringMatcher] {
        mtls.allowedCallers?.map { StringMatcher(exact: id(of: $0)) } ?? [
            StringMatcher(prefix: prefix)
        ]
    }
}

extension Secret {
    init?(named name: String, from issued: ServiceCertificate) {
        switch name {
        case ResourceName.identity:
            let certificate = TLSCertificate(
                certificateChain: DataSource(inlineString: issued.certificate),
                privateKey: DataSource(inlineString: issued.privateKey)
            )
            self.init(name: name, tlsCertificate: certificate)
        case ResourceName.trustBundle:
            let authority = DataSource(inlineString: issued.trustBundle)
            self.init(name: name, validationContext: ValidationContext(trustedCa: authority))
        default: return nil
        }
    }
}
