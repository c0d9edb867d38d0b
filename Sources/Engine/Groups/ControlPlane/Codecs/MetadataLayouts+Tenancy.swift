internal import MartletController
internal import MartletModel

// Tenants, and the changes of them.
extension MetadataLayouts {
    private typealias Change = TenancyChange

    static let tenantID = identifier(TenantID.self)

    static let isolatedTenancyChange =
        tenancyChange.requiring(\.needsIsolation, else: otherLevel)

    static let plainTenancyChange: ByteLayout<TenancyChange> = tenancyChange.map(
        { (change) throws(DecodeError) in
            guard change.needsIsolation else { return change }
            guard case .aclsCreated(let id, let acls) = change else { throw .malformed(otherLevel) }
            return .rangesUnsupported(id, acls)
        },
        stored: { $0 }
    )

    private static let otherLevel = "a tenancy record of another feature level"

    private static let tenancyChange = LayoutCases<TenancyChange, UInt8>(
        .tag(1, flag, texts, make: Change.authenticationSet),
        .tag(2, text, texts, texts, quotas, make: Change.tenantCreated),
        .tag(3, text, optional(texts), optional(texts), make: Change.tenantUpdated),
        .tag(4, text, flag, make: Change.tenantSuspended),
        .tag(5, text, make: Change.tenantDeleted),
        .tag(6, tenantID, batch(of: acl), make: Change.aclsCreated),
        .tag(6, tenantID, batch(of: acl), make: Change.rangesUnsupported),
        .tag(7, tenantID, batch(of: aclFilter), make: Change.aclsDeleted),
        .tag(8, tenantID, optional(text), quotas, batch(of: quotaKind), make: Change.quotasSet),
        .tag(9, tenantID, userGroup) { .accessChanged($0, .groupSet($1)) },
        .tag(10, tenantID, revocation) { .accessChanged($0, .revoked($1)) },
        .tag(11, tenantID, clientQuotas, batch(of: quotaKind), make: Change.clientQuotasSet)
    ).layout

    /// A tenant in a snapshot, whose flags say which of the later lists are stored.
    private struct FlaggedTenant {
        static let isSuspended: UInt8 = 1
        static let hasAccess: UInt8 = 2
        static let hasClientQuotas: UInt8 = 4

        var record: TenantRecord
        var flags: UInt8

        init(_ record: TenantRecord) {
            self.record = record
            flags =
                (record.isSuspended ? Self.isSuspended : 0)
                | (record.access.isEmpty ? 0 : Self.hasAccess)
                | (record.clientQuotas.isEmpty ? 0 : Self.hasClientQuotas)
        }

        var tenant: TenantRecord {
            var tenant = record
            tenant.isSuspended = flags & Self.isSuspended != 0
            return tenant
        }
    }

    static let tenant: ByteLayout<TenantRecord> = ByteLayout<FlaggedTenant>.record(
        .argument(\.record.id, tenantID),
        .argument(\.record.name, text)
    ) { FlaggedTenant(TenantRecord(id: $0, name: $1)) }
    .then(
        .field(\.flags, fixed(UInt8.self).requiring({ $0 < 8 }, else: "unknown tenant flags")),
        .field(\.record.admins, texts),
        .field(\.record.regions, texts),
        .field(\.record.acls, list(acl, max: ControllerLimits.aclsOfTenantMax)),
        .field(\.record.quotas, quotas),
        .field(\.record.userQuotas, list(userQuotas, max: quotaEntriesMax)),
        .when(
            { $0.flags & FlaggedTenant.hasClientQuotas != 0 },
            .field(\.record.clientQuotas, list(clientQuotas, max: quotaEntriesMax))
        ),
        .when({ $0.flags & FlaggedTenant.hasAccess != 0 }, .field(\.record.access, access))
    )
    .map({ $0.tenant }, stored: { FlaggedTenant($0) })

    private static let quotaEntriesMax = ControllerLimits.userQuotasOfTenantMax

    /// The limit is above the controller's, which rejects a long list with a clearer error.
    private static let texts = list(text, max: ControllerLimits.usersMax)

    private static let exactName: ByteLayout<ExactName> =
        text.map({ ExactName($0) }, stored: { $0.text })

    private static func batch<Element>(of element: ByteLayout<Element>) -> ByteLayout<[Element]> {
        list(element, max: ControllerLimits.aclsPerChangeMax)
    }

    private static let quotaKind = code(QuotaKind.self)

    private static let quotas: ByteLayout<Quotas> =
        list(pair(quotaKind, varint), max: QuotaKind.allCases.count).map(
            { $0.reduce(into: Quotas()) { $0[$1.0] = $1.1 } },
            stored: { quotas in quotas.kinds.map { ($0, quotas[$0] ?? 0) } }
        )

    private static let userQuotas = ByteLayout<UserQuotas>.record(
        .argument(\.user, text),
        .argument(\.quotas, quotas),
        make: UserQuotas.init
    )

    private static let clientQuotas = ByteLayout<ClientQuotas>.record(
        .argument(\.entity.user, optional(exactName)),
        .argument(\.entity.client.text, text),
        .argument(\.quotas, quotas)
    ) { ClientQuotas(ClientQuotas.Entity(user: $0?.text, client: $1), $2) }

    private static let access = ByteLayout<TenantAccess>.record(
        .argument(\.groups, list(userGroup, max: ControllerLimits.accessEntriesOfTenantMax)),
        .argument(\.revocations, list(revocation, max: revocationsMax)),
        make: TenantAccess.init
    )

    /// Revocations, logouts and deletions each have a limit of their own.
    private static let revocationsMax = 3 * ControllerLimits.accessEntriesOfTenantMax

    private static let userGroup = ByteLayout<UserGroup>.record(
        .argument(\.name.text, text),
        .argument(\.members, list(exactName, max: ControllerLimits.usersMax))
    ) { name, members in UserGroup(name, members: members.map(\.text)) }

    private static let credentialID = ByteLayout<CredentialID>(
        read: { (reader) throws(DecodeError) in try CredentialID(from: &reader) },
        write: { $0.write(to: &$1) }
    )

    private static let revocation = ByteLayout<Revocation>.record(
        .argument(\.credential, credentialID),
        .argument(\.revokedAt, natural(Int64.self)),
        .argument(\.user, optional(exactName)),
        .argument(\.coversEarlier, flag)
    ) { Revocation($0, at: $1, loggingOut: $2?.text, coversEarlier: $3) }

    private static let acl = ByteLayout<ACLBinding>.record(
        .argument(\.type, code(ACLResourceType.self)),
        .argument(\.name, bytes),
        .argument(\.pattern, code(ACLBinding.Pattern.self)),
        .argument(\.principal, text),
        .argument(\.host, text),
        .argument(\.operation, code(ACLOperation.self)),
        .argument(\.isAllowed, flag),
        make: ACLBinding.init
    )

    private static let aclFilter = ByteLayout<ACLFilter>.record(
        .argument(\.type, optional(code(ACLResourceType.self))),
        .argument(\.pattern, code(ACLFilter.Pattern.self)),
        .argument(\.name, optional(bytes)),
        .argument(\.principal, optional(text)),
        .argument(\.host, optional(text)),
        .argument(\.operation, optional(code(ACLOperation.self))),
        .argument(\.isAllowed, optional(flag)),
        .argument(\.includesKeyspaces, flag),
        make: ACLFilter.init
    )
}
