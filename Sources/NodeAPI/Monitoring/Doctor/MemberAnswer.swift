public import MartletClientCore
internal import MartletEtcdWire
public import MartletFormats
public import MartletModel

/// The answer of one member to a collection.
public struct MemberAnswer: Sendable {
    /// The member's wall clock, compared with that of the node that collected the reports.
    public struct Clock: Sendable {
        public var offsetMs: Int64

        /// The offset is accurate to half of this.
        public var roundTripMs: Int64
    }

    public var id: UInt64

    /// The member's name, or its ID in hexadecimal if it has never started.
    public var name: String
    public var isConnected = true

    /// Nil if the member did not answer, and `error` says why.
    public var report: NodeReport?
    public var error = ""
    public var clock: Clock?

    public init(id: UInt64, name: String, report: NodeReport?) {
        self.id = id
        self.name = name.isEmpty ? String(id, radix: 16) : name
        self.report = report
    }

    public init(_ member: MemberReport) {
        let report = member.error.isEmpty ? ReportJSON.report(from: member.json) : nil
        self.init(id: member.id, name: member.name, report: report)
        isConnected = member.isConnected
        if report == nil { error = member.error.isEmpty ? "its report is invalid" : member.error }
        if member.roundTripMs >= 0 {
            clock = Clock(offsetMs: member.clockOffsetMs, roundTripMs: member.roundTripMs)
        }
    }
}

extension KeyspaceAPI {
    /// Asks every member for a report, through the connected node; this needs no quorum.
    ///
    /// - Parameter sections: What the reports include. A tenant's admin may ask only for its traffic and conditions.
    /// - Returns: One answer per member, sorted by name.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster or its tenant.
    public func reports(_ sections: [ReportSection]) async throws(ClientError) -> [MemberAnswer] {
        let response = try await call(CollectReportsRequest(sections: sections.map(\.rawValue)))
        return response.reports.map(MemberAnswer.init).sorted {
            ($0.name, $0.id) < ($1.name, $1.id)
        }
    }
}

extension [MemberAnswer] {
    /// The events of all members that answered, oldest first by each member's own clock.
    public var events: [ClusterEvent] {
        flatMap { $0.report?.events?.items ?? [] }.sorted { $0.timeMs < $1.timeMs }
    }

    /// The slow requests of all members that answered, oldest first.
    public var slowRequests: [SlowRequestReport] {
        flatMap { $0.report?.slowRequests ?? [] }.sorted { $0.timeMs < $1.timeMs }
    }
}
