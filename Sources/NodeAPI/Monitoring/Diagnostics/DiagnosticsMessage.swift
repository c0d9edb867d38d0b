internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// What a node is asked to report.
struct ReportQuery: Sendable, Equatable {
    /// Without duplicates, in the order of `ReportSection.allCases`.
    let sections: [ReportSection]

    /// The tenant to which the report is reduced; nil for a cluster admin.
    let tenant: TenantID?

    /// Skips unknown names, and for a tenant every section but the traffic and the conditions.
    init(sectionNames names: [String], tenant: TenantID?) {
        sections =
            (tenant == nil ? ReportSection.allCases : [.traffic, .conditions, .trafficHistory])
            .filter {
                names.contains($0.rawValue)
            }
        self.tenant = tenant
    }

    func includes(_ section: ReportSection) -> Bool { sections.contains(section) }

    /// The part of a limit that this query may use: tenants get half, so that they cannot lock out admins.
    func share(of limit: Int) -> Int { tenant == nil ? limit : limit / 2 }
}

/// Why a node that was asked has no report.
enum ReportFailure: UInt8, Error, Sendable {
    case busy = 1
    case tooLarge = 2
    case unreadable = 3

    var message: String {
        switch self {
        case .busy: "it is busy with other reports"
        case .tooLarge: "its report is too large"
        case .unreadable: "its report cannot be read"
        }
    }
}

/// A peer note between the node that collects reports and another member.
///
///     0xe9 · kind: UInt8 · collection: UInt64 · the kind's fields
struct DiagnosticsMessage: PeerMessage, Sendable, Equatable {
    static let kind = PeerMessageKind.diagnostics

    enum Body: Sendable, Equatable {
        case request(ReportQuery)

        /// Sent at once, so that it also measures the member's wall clock, in milliseconds.
        case acknowledgement(time: Int64)

        /// JSON, compressed with zstd.
        case report(ByteSlice)
        case failure(ReportFailure)
    }

    private enum Kind: UInt8 {
        case request = 1
        case tenantRequest, acknowledgement, report, failure
    }

    /// The ID of the collecting node's call.
    var collection: UInt64
    var body: Body

    init(collection: UInt64, _ body: Body) {
        self.collection = collection
        self.body = body
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        func begin(_ kind: Kind) {
            writer.byte(Self.kind.rawValue)
            writer.byte(kind.rawValue)
            writer.integer(collection)
        }
        switch body {
        case .request(let query):
            begin(query.tenant == nil ? .request : .tenantRequest)
            if let tenant = query.tenant { writer.integer(tenant.number) }
            for section in query.sections { writer.lengthPrefixed(ByteSlice(section.rawValue)) }
        case .acknowledgement(let time):
            begin(.acknowledgement)
            writer.integer(time)
        case .report(let compressed):
            begin(.report)
            writer.lengthPrefixed(compressed)
        case .failure(let failure):
            begin(.failure)
            writer.byte(failure.rawValue)
        }
        return writer.slice
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == Self.kind.rawValue,
            let kind = Kind(rawValue: try reader.byte())
        else { throw .malformed("unknown diagnostics note") }
        collection = try reader.integer()
        switch kind {
        case .request, .tenantRequest:
            let tenant = kind == .request ? nil : TenantID(try reader.integer())
            var names: [String] = []
            while !reader.isAtEnd, names.count < DiagnosticsLimits.sectionsMax {
                names.append(
                    try reader.lengthPrefixed(limit: DiagnosticsLimits.sectionNameBytesMax).text
                )
            }
            body = .request(ReportQuery(sectionNames: names, tenant: tenant))
        case .acknowledgement: body = .acknowledgement(time: try reader.integer())
        case .report:
            body = .report(try reader.lengthPrefixed(limit: DiagnosticsLimits.noteBytesMax))
        case .failure: body = .failure(ReportFailure(rawValue: try reader.byte()) ?? .unreadable)
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a diagnostics note") }
    }
}
