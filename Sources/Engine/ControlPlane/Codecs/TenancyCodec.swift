internal import MartletBytes
internal import MartletController
internal import MartletModel
internal import MartletReplication

/// Encodes the tenancy records, and their section at the end of control snapshots.
enum TenancyCodec {
    private typealias Codec = ControlRecordCodec

    private enum Tag: UInt8 {
        case authenticationSet = 1
        case tenantCreated, tenantUpdated, tenantSuspended, tenantDeleted
        case aclsCreated, aclsDeleted, quotasSet
        case groupSet, revoked, clientQuotasSet
    }

    /// The flags of a tenant in a snapshot.
    private static let isSuspended: UInt8 = 1
    private static let hasAccess: UInt8 = 2
    private static let hasClientQuotas: UInt8 = 4

    static func encode(_ change: TenancyChange, into writer: inout ByteWriter) {
        switch change {
        case .authenticationSet(let isRequired, let admins):
            writer.byte(Tag.authenticationSet.rawValue)
            writer.flag(isRequired)
            Codec.encode(admins, into: &writer)
        case .tenantCreated(let name, let admins, let regions, let quotas):
            writer.byte(Tag.tenantCreated.rawValue)
            writer.text(name)
            Codec.encode(admins, into: &writer)
            Codec.encode(regions, into: &writer)
            encode(quotas, into: &writer)
        case .tenantUpdated(let name, let admins, let regions):
            writer.byte(Tag.tenantUpdated.rawValue)
            writer.text(name)
            for list in [admins, regions] {
                writer.flag(list != nil)
                if let list { Codec.encode(list, into: &writer) }
            }
        case .tenantSuspended(let name, let isSuspended):
            writer.byte(Tag.tenantSuspended.rawValue)
            writer.text(name)
            writer.flag(isSuspended)
        case .tenantDeleted(let name):
            writer.byte(Tag.tenantDeleted.rawValue)
            writer.text(name)
        case .aclsCreated(let id, let acls), .rangesUnsupported(let id, let acls):
            writer.byte(Tag.aclsCreated.rawValue)
            writer.integer(id.number)
            encode(acls, into: &writer)
        case .aclsDeleted(let id, let filters):
            writer.byte(Tag.aclsDeleted.rawValue)
            writer.integer(id.number)
            writer.varint(UInt64(filters.count))
            for filter in filters { encode(filter, into: &writer) }
        case .quotasSet(let id, let user, let quotas, let removed):
            writer.byte(Tag.quotasSet.rawValue)
            writer.integer(id.number)
            writer.optional(user.map { ByteSlice($0) })
            encode(quotas, into: &writer)
            writer.varint(UInt64(removed.count))
            for kind in removed { writer.byte(kind.rawValue) }
        case .clientQuotasSet(let id, let entry, let removed):
            writer.byte(Tag.clientQuotasSet.rawValue)
            writer.integer(id.number)
            encode(entry, into: &writer)
            writer.varint(UInt64(removed.count))
            for kind in removed { writer.byte(kind.rawValue) }
        case .accessChanged(let id, .groupSet(let group)):
            writer.byte(Tag.groupSet.rawValue)
            writer.integer(id.number)
            encode(group, into: &writer)
        case .accessChanged(let id, .revoked(let revocation)):
            writer.byte(Tag.revoked.rawValue)
            writer.integer(id.number)
            encode(revocation, into: &writer)
        }
    }

    static func change(
        _ kind: CommandKind,
        from reader: inout ByteReader
    ) throws(DecodeError) -> TenancyChange {
        let change = try change(from: &reader)
        if change.needsIsolation == (kind == .changeTenantAccess) { return change }
        guard kind == .changeTenancy, case .aclsCreated(let id, let acls) = change else {
            throw .malformed("a tenancy record of another feature level")
        }
        return .rangesUnsupported(id, acls)
    }

    private static func change(from reader: inout ByteReader) throws(DecodeError) -> TenancyChange {
        let limit = ControllerLimits.aclsPerChangeMax
        switch try reader.code() as Tag {
        case .authenticationSet:
            return .authenticationSet(isRequired: try reader.flag(), admins: try reader.texts())
        case .tenantCreated:
            return .tenantCreated(
                try reader.text(),
                admins: try reader.texts(),
                regions: try reader.texts(),
                quotas: try quotas(from: &reader)
            )
        case .tenantUpdated:
            return .tenantUpdated(
                try reader.text(),
                admins: try reader.flag() ? reader.texts() : nil,
                regions: try reader.flag() ? reader.texts() : nil
            )
        case .tenantSuspended: return .tenantSuspended(try reader.text(), try reader.flag())
        case .tenantDeleted: return .tenantDeleted(try reader.text())
        case .aclsCreated:
            return .aclsCreated(TenantID(try reader.integer()), try reader.list(limit, acl))
        case .aclsDeleted:
            return .aclsDeleted(TenantID(try reader.integer()), try reader.list(limit, filter))
        case .groupSet:
            return try .accessChanged(TenantID(reader.integer()), .groupSet(group(from: &reader)))
        case .revoked:
            return try .accessChanged(
                TenantID(reader.integer()),
                .revoked(revocation(from: &reader))
            )
        case .clientQuotasSet:
            return try .clientQuotasSet(
                TenantID(reader.integer()),
                clientQuotas(from: &reader),
                removed: reader.list(limit) { (reader) throws(DecodeError) in try reader.code() }
            )
        case .quotasSet:
            return .quotasSet(
                TenantID(try reader.integer()),
                user: try reader.optional()?.text,
                try quotas(from: &reader),
                removed: try reader.list(limit) { (reader) throws(DecodeError) in try reader.code()
                }
            )
        }
    }

    static func encode(_ tenancy: Tenancy, into writer: inout ByteWriter) {
        writer.varint(tenancy.version)
        writer.flag(tenancy.requiresAuthentication)
        writer.integer(tenancy.lastID.number)
        writer.varint(UInt64(tenancy.tenants.count))
        for tenant in tenancy.tenants { encode(tenant, into: &writer) }
    }

    static func encode(_ tenant: TenantRecord, into writer: inout ByteWriter) {
        writer.integer(tenant.id.number)
        writer.text(tenant.name)
        writer.byte(
            (tenant.isSuspended ? isSuspended : 0) | (tenant.access.isEmpty ? 0 : hasAccess)
                | (tenant.clientQuotas.isEmpty ? 0 : hasClientQuotas)
        )
        Codec.encode(tenant.admins, into: &writer)
        Codec.encode(tenant.regions, into: &writer)
        encode(tenant.acls, into: &writer)
        encode(tenant.quotas, into: &writer)
        writer.varint(UInt64(tenant.userQuotas.count))
        for entry in tenant.userQuotas {
            writer.text(entry.user)
            encode(entry.quotas, into: &writer)
        }
        if !tenant.clientQuotas.isEmpty { writer.varint(UInt64(tenant.clientQuotas.count)) }
        for entry in tenant.clientQuotas { encode(entry, into: &writer) }
        guard !tenant.access.isEmpty else { return }
        writer.varint(UInt64(tenant.access.groups.count))
        for group in tenant.access.groups { encode(group, into: &writer) }
        writer.varint(UInt64(tenant.access.revocations.count))
        for revocation in tenant.access.revocations { encode(revocation, into: &writer) }
    }

    static func tenancy(from reader: inout ByteReader) throws(DecodeError) -> Tenancy {
        guard !reader.isAtEnd else { return Tenancy() }
        let (version, isRequired) = (try reader.varint(), try reader.flag())
        let lastID = TenantID(try reader.integer())
        let tenancy = Tenancy(
            requiresAuthentication: isRequired,
            tenants: try reader.list(ControllerLimits.tenantsMax + 1, tenant),
            lastID: lastID,
            version: version
        )
        guard version > 0 || tenancy == Tenancy() else {
            throw .malformed("the tenants have changed, but their version is zero")
        }
        return tenancy
    }

    static func tenant(from reader: inout ByteReader) throws(DecodeError) -> TenantRecord {
        var tenant = TenantRecord(id: TenantID(try reader.integer()), name: try reader.text())
        let flags = try reader.byte()
        guard flags <= isSuspended | hasAccess | hasClientQuotas else {
            throw .malformed("unknown tenant flags")
        }
        tenant.isSuspended = flags & isSuspended != 0
        tenant.admins = try reader.texts()
        tenant.regions = try reader.texts()
        tenant.acls = try reader.list(ControllerLimits.aclsOfTenantMax, acl)
        tenant.quotas = try quotas(from: &reader)
        tenant.userQuotas = try reader.list(ControllerLimits.userQuotasOfTenantMax) {
            (reader) throws(DecodeError) in
            UserQuotas(user: try reader.text(), quotas: try quotas(from: &reader))
        }
        if flags & hasClientQuotas != 0 {
            tenant.clientQuotas = try reader.list(
                ControllerLimits.userQuotasOfTenantMax,
                clientQuotas
            )
        }
        guard flags & hasAccess != 0 else { return tenant }
        let limit = ControllerLimits.accessEntriesOfTenantMax
        tenant.access = try TenantAccess(
            groups: reader.list(limit, group),
            revocations: reader.list(3 * limit, revocation)
        )
        return tenant
    }

    private static func encode(_ entry: ClientQuotas, into writer: inout ByteWriter) {
        writer.optional(entry.entity.user.map { ByteSlice($0.text) })
        writer.text(entry.entity.client.text)
        encode(entry.quotas, into: &writer)
    }

    private static func clientQuotas(
        from reader: inout ByteReader
    ) throws(DecodeError) -> ClientQuotas {
        let entity = try ClientQuotas.Entity(user: reader.optional()?.text, client: reader.text())
        return ClientQuotas(entity, try quotas(from: &reader))
    }

    private static func encode(_ group: UserGroup, into writer: inout ByteWriter) {
        writer.text(group.name.text)
        Codec.encode(group.members.map(\.text), into: &writer)
    }

    private static func group(from reader: inout ByteReader) throws(DecodeError) -> UserGroup {
        try UserGroup(reader.text(), members: reader.texts())
    }

    private static func encode(_ revocation: Revocation, into writer: inout ByteWriter) {
        revocation.credential.write(to: &writer)
        writer.varint(UInt64(revocation.revokedAt))
        writer.optional(revocation.user.map { ByteSlice($0.text) })
        writer.flag(revocation.coversEarlier)
    }

    private static func revocation(from reader: inout ByteReader) throws(DecodeError) -> Revocation
    {
        try Revocation(
            CredentialID(from: &reader),
            at: Int64(clamping: reader.varint()),
            loggingOut: reader.optional()?.text,
            coversEarlier: reader.flag()
        )
    }

    private static func encode(_ quotas: Quotas, into writer: inout ByteWriter) {
        writer.varint(UInt64(quotas.kinds.count))
        for kind in quotas.kinds {
            writer.byte(kind.rawValue)
            writer.varint(quotas[kind] ?? 0)
        }
    }

    private static func quotas(from reader: inout ByteReader) throws(DecodeError) -> Quotas {
        var quotas = Quotas()
        for _ in 0..<(try Codec.count(from: &reader, limit: QuotaKind.allCases.count)) {
            let kind: QuotaKind = try reader.code()
            quotas[kind] = try reader.varint()
        }
        return quotas
    }

    private static func encode(_ acls: [ACLBinding], into writer: inout ByteWriter) {
        writer.varint(UInt64(acls.count))
        for acl in acls {
            writer.byte(acl.type.rawValue)
            writer.lengthPrefixed(acl.name)
            writer.byte(acl.pattern.rawValue)
            writer.text(acl.principal)
            writer.text(acl.host)
            writer.byte(acl.operation.rawValue)
            writer.flag(acl.isAllowed)
        }
    }

    private static func acl(from reader: inout ByteReader) throws(DecodeError) -> ACLBinding {
        ACLBinding(
            try reader.code(),
            try reader.lengthPrefixed().compacted,
            pattern: try reader.code(),
            principal: try reader.text(),
            host: try reader.text(),
            operation: try reader.code(),
            isAllowed: try reader.flag()
        )
    }

    private static func encode(_ filter: ACLFilter, into writer: inout ByteWriter) {
        writer.flag(filter.type != nil)
        if let type = filter.type { writer.byte(type.rawValue) }
        writer.byte(filter.pattern.rawValue)
        writer.optional(filter.name)
        writer.optional(filter.principal.map { ByteSlice($0) })
        writer.optional(filter.host.map { ByteSlice($0) })
        writer.flag(filter.operation != nil)
        if let operation = filter.operation { writer.byte(operation.rawValue) }
        writer.flag(filter.isAllowed != nil)
        if let isAllowed = filter.isAllowed { writer.flag(isAllowed) }
        writer.flag(filter.includesKeyspaces)
    }

    private static func filter(from reader: inout ByteReader) throws(DecodeError) -> ACLFilter {
        var filter = ACLFilter()
        if try reader.flag() { filter.type = try reader.code() as ACLResourceType }
        filter.pattern = try reader.code()
        filter.name = try reader.optional()
        filter.principal = try reader.optional()?.text
        filter.host = try reader.optional()?.text
        if try reader.flag() { filter.operation = try reader.code() as ACLOperation }
        if try reader.flag() { filter.isAllowed = try reader.flag() }
        filter.includesKeyspaces = try reader.flag()
        return filter
    }
}

extension ByteWriter {
    fileprivate mutating func flag(_ isSet: Bool) { byte(isSet ? 1 : 0) }

    fileprivate mutating func text(_ text: String) { lengthPrefixed(ByteSlice(text)) }

    fileprivate mutating func optional(_ bytes: ByteSlice?) {
        flag(bytes != nil)
        if let bytes { lengthPrefixed(bytes) }
    }
}

extension ByteReader {
    fileprivate mutating func flag() throws(DecodeError) -> Bool { try byte() != 0 }

    fileprivate mutating func text() throws(DecodeError) -> String { try lengthPrefixed().text }

    fileprivate mutating func optional() throws(DecodeError) -> ByteSlice? {
        try flag() ? lengthPrefixed() : nil
    }

    /// The limit is above the controller's, which rejects a long list with a clearer error.
    fileprivate mutating func texts() throws(DecodeError) -> [String] {
        try list(ControllerLimits.usersMax) { (reader) throws(DecodeError) in try reader.text() }
    }

    fileprivate mutating func code<Code: RawRepresentable<UInt8>>() throws(DecodeError) -> Code {
        guard let code = Code(rawValue: try byte()) else {
            throw .malformed("unknown \(Code.self) in a tenancy record")
        }
        return code
    }

    fileprivate mutating func list<Element>(
        _ limit: Int,
        _ element: (inout ByteReader) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        var elements: [Element] = []
        for _ in 0..<(try ControlRecordCodec.count(from: &self, limit: limit)) {
            elements.append(try element(&self))
        }
        return elements
    }
}

extension MetadataImage {
    /// Whether a snapshot has the tenants, which it omits if they and all that follows are unchanged.
    var hasTenancySection: Bool { tenancy.version > 0 || cache.epoch > 0 || trash.wasUsed }
}
