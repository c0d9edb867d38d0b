internal import FoundationEssentials
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
public import MartletOperations
internal import MartletPKI

/// Issues the certificates of services from their tenant's CA (docs/design/services.md).
///
/// The CA is read for every certificate, so no node keeps using one that an admin has replaced.
public struct CertificateIssuer: Sendable {
    /// Holds the PEM certificates that peers trust, and the key of the one that signs.
    private static let authorityKey: ByteSlice = "xds/ca"

    /// No tenant can have this name, so a node that trusts the same CA does not take a service for a user.
    private static let commonName = "Martlet mesh/service"
    private static let defaultLifetimeMilliseconds = 3_600_000

    public let metrics = XDSMetrics()
    let lifetimeMilliseconds: Int
    private let keyspace: SystemKeyspace

    /// `lifetimeNanoseconds` is nil for the default of an hour.
    public init(keyspace: SystemKeyspace, lifetimeNanoseconds: UInt64?) {
        self.keyspace = keyspace
        lifetimeMilliseconds =
            lifetimeNanoseconds.map { Int($0 / 1_000_000) } ?? Self.defaultLifetimeMilliseconds
    }

    public var routes: any APIRoutes { CertificateRoutes(issuer: self) }

    /// Issues a certificate for a new key, if the caller may act as the service.
    func issue(for service: String, to caller: Caller) async throws -> ServiceCertificate {
        try caller.require(toActAs: service)
        try caller.requireAuditRoom()
        let stored = try await keyspace.write(for: caller) {
            try await Self.authority(of: caller.tenantName, with: $0)
        }
        guard let (authority, trustBundle) = try? CertificateAuthority.load(pem: stored) else {
            throw APIError(
                .conflict,
                "the key xds/ca in \(keyspace.name.rawValue) does not hold an unexpired CA with its "
                    + "private key: replace it, or delete it to get a new CA"
            )
        }
        let (id, now) = (TrustDomain(tenant: caller.tenantName).id(of: service), Date())
        let issued = try authority.issue(
            commonName: Self.commonName,
            for: .workload(uri: id),
            seconds: Double(lifetimeMilliseconds) / 1_000,
            now: now
        )
        metrics.noteCertificate()
        caller.audit("IssueCertificate", "service \(service)", .succeeded)
        try await caller.awaitAudit()
        return ServiceCertificate(
            spiffeId: id,
            certificate: issued.certificate,
            privateKey: issued.key,
            trustBundle: trustBundle,
            expiresMs: Int64(issued.expiry.timeIntervalSince1970 * 1_000),
            renewAfterMs: max(Int64(issued.expiry.timeIntervalSince(now) * 1_000) / 2, 1_000)
        )
    }

    /// Returns the stored CA, which is created if there is none.
    private static func authority(
        of tenant: String,
        with client: any KeyspaceAPI
    ) async throws -> String {
        let read = RangeRequest(key: authorityKey)
        let found = try await client.call(read)
        if let entry = found.kvs.first { return String(decoding: entry.value.array, as: UTF8.self) }
        let created = try CertificateAuthority.create(
            name: "Martlet services",
            days: XDSServerLimits.authorityDays
        )
        let put = PutRequest(key: authorityKey, value: ByteSlice(created.certificate + created.key))
        // Another node may create one at the same time, and only the first counts.
        let absent = Compare(target: .create, key: authorityKey, targetUnion: .createRevision(0))
        let get = RequestOp(request: .requestRange(read))
        let request = TxnRequest(
            compare: [absent],
            success: [RequestOp(request: .requestPut(put)), get],
            failure: [get]
        )
        let response = try await client.call(request)
        guard case .responseRange(let stored)? = response.responses.last?.response,
            let entry = stored.kvs.first
        else { throw APIError(.internal, "the CA of tenant \(tenant) was not stored") }
        return String(decoding: entry.value.array, as: UTF8.self)
    }
}

extension Caller {
    /// Whoever may register a service's instances may act as the service.
    func require(toActAs service: String) throws(APIError) {
        try require(.write, .service(service), as: "service \(service)")
    }
}
