internal import MartletFormats
internal import MartletModel

/// One call's wait for the reports of all members.
struct ReportCollection {
    private enum Stage {
        case asked, acknowledged

        /// The report has arrived, and a worker decompresses it.
        case unpacking
        case finished
    }

    let query: ReportQuery
    private let source: NodeID
    private let startedAt: Instant
    private let startTimeMilliseconds: Int64
    private var reports: [MemberReport] = []
    private var stages: [Stage] = []
    private var byteCount = 0

    init(_ query: ReportQuery, source: NodeID, at now: Instant, timeMilliseconds: Int64) {
        self.query = query
        self.source = source
        startedAt = now
        startTimeMilliseconds = timeMilliseconds
    }

    /// The response, once every member has answered or failed.
    var response: CollectReportsResponse? {
        guard stages.allSatisfy({ $0 == .finished }) else { return nil }
        return CollectReportsResponse(source: source.number, reports: reports)
    }

    /// Adds a member; one that is not connected fails at once.
    mutating func add(_ node: NodeID, name: String, isConnected: Bool) {
        var report = MemberReport(id: node.number, name: name)
        report.isConnected = isConnected
        report.roundTripMs = node == source ? 0 : -1
        if !isConnected { report.error = "it is down or unreachable" }
        reports.append(report)
        stages.append(!isConnected ? .finished : node == source ? .acknowledged : .asked)
    }

    /// Takes a member's wall clock, which is assumed to have been read halfway through the round trip.
    mutating func acknowledge(from node: NodeID, timeMilliseconds time: Int64, at now: Instant) {
        guard let index = index(of: node), stages[index] == .asked else { return }
        stages[index] = .acknowledged
        let roundTrip = Int64(clamping: (elapsed(at: now) + 999_999) / 1_000_000)
        let offset = time.subtractingReportingOverflow(startTimeMilliseconds + roundTrip / 2)
        guard query.tenant == nil, !offset.overflow else { return }
        reports[index].roundTripMs = roundTrip
        reports[index].clockOffsetMs = offset.partialValue
    }

    /// Returns false if the member's report is a duplicate, or too late.
    mutating func beginUnpacking(from node: NodeID) -> Bool {
        guard let index = index(of: node), [.asked, .acknowledged].contains(stages[index]) else {
            return false
        }
        stages[index] = .unpacking
        return true
    }

    mutating func finish(_ node: NodeID, with result: Result<ByteSlice, ReportFailure>) {
        guard let index = index(of: node), stages[index] != .finished else { return }
        stages[index] = .finished
        switch result {
        case .success(let json) where byteCount + json.count <= DiagnosticsLimits.responseBytesMax:
            byteCount += json.count
            reports[index].json = json
        case .success: reports[index].error = "the reports of all members together are too large"
        case .failure(let failure): reports[index].error = failure.message
        }
    }

    /// Fails the members whose time is up.
    mutating func expire(at now: Instant) {
        let isLarge = query.includes(.metrics) || query.includes(.groups)
        let timeout =
            isLarge ? DiagnosticsLimits.largeReportNanoseconds : DiagnosticsLimits.reportNanoseconds
        for index in stages.indices where stages[index] != .finished {
            if stages[index] == .asked,
                elapsed(at: now) >= DiagnosticsLimits.acknowledgementNanoseconds
            {
                reports[index].error = "it does not answer: it is stalled"
            } else if elapsed(at: now) >= timeout {
                reports[index].error = "its report did not arrive in time"
            } else {
                continue
            }
            stages[index] = .finished
        }
    }

    private func elapsed(at now: Instant) -> UInt64 {
        max(now, startedAt).number - startedAt.number
    }

    private func index(of node: NodeID) -> Int? { reports.firstIndex { $0.id == node.number } }
}
