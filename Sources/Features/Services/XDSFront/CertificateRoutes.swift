internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletOperations

/// Service certificates for programs that cannot use SDS, such as gRPC's.
struct CertificateRoutes: APIRoutes {
    let issuer: CertificateIssuer

    func add(to table: inout RouteTable) {
        table.metered(as: .feature) { table in
            table.add(
                .post,
                "services/{name}/certificate",
                returns: ServiceCertificate.self,
                for: .applications,
                issue
            )
        }
    }

    private func issue(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let service = try request.path()
        guard ClientProfile.isServiceName(service) else {
            throw APIError(.invalidRequest, "the service's name must have \(TenantName.rule)")
        }
        try request.connection.requirePrivacyForKeys()
        return try .json(try await issuer.issue(for: service, to: caller))
    }
}

extension HTTPConnection {
    func requirePrivacyForKeys() throws(APIError) {
        guard !isPrivate else { return }
        throw APIError(.forbidden, "a service's private key is sent only over TLS or loopback")
    }
}
