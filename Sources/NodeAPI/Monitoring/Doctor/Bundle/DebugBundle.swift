internal import FoundationEssentials
public import MartletClientCore
internal import MartletCompression
internal import MartletFormats
public import MartletModel
internal import MartletStreams

/// A cluster's state and recent history for a postmortem, without keys, values or credentials.
public struct DebugBundle: Sendable {
    /// Something that is not in the bundle.
    public struct Omission: Encodable, Sendable, Equatable {
        public var what: String
        public var reason: String
    }

    private struct Manifest: Encodable {
        var createdMs: Int64
        var source: String
        var files: [String]
        var complete: Bool
        var missing: [Omission]
    }

    /// The archive's directory, such as `martlet-bundle-20270105T093000Z`.
    public let name: String
    public private(set) var omissions: [Omission] = []

    /// Whether everything was collected; events that a node no longer has do not count.
    public private(set) var isComplete = true

    private let createdAt = Date()
    private let facts: ClusterFacts
    private var files: [(path: String, contents: ByteSlice)] = []

    /// Starts a bundle with the facts and the results of their checks.
    public init(_ facts: ClusterFacts) {
        let basicFormat = Date.ISO8601FormatStyle(dateSeparator: .omitted, timeSeparator: .omitted)
        name = "martlet-bundle-" + basicFormat.format(createdAt)
        self.facts = facts
        var shareable = facts
        shareable.showsKeys = false
        add("doctor.json", ["checks": Checks.run(on: shareable)])
        add("members.json", facts.members.map { MemberDocument($0, facts) })
        add("health.json", facts.health.map { HealthDocument($0, facts) })
        add("traffic.json", facts.traffic?.limited(to: 100))
        guard let answers = facts.answers else {
            omit("the nodes' reports", facts.failure ?? "they were not requested")
            return
        }
        add(answers, "host and transactions") { report in
            [
                "host.json": Self.json(report.host),
                "transactions.json": Self.json(report.transactions),
            ]
        }
    }

    /// Collects the rest; whatever fails becomes an omission.
    ///
    /// The large sections have calls of their own, so that they cannot take the timeline with them.
    public mutating func complete(from client: any KeyspaceAPI) async {
        if let answers = await read([.events, .slowRequests, .settings], from: client) {
            add(answers, "events, slow requests and settings") {
                ["settings.json": Self.json($0.settings)]
            }
            addTimeline(answers)
            add("slow-requests.json", answers.slowRequests)
        }
        if let answers = await read([.groups], from: client) {
            add(answers, "groups") { ["groups.json": Self.json($0.groups)] }
        }
        if let answers = await read([.metrics], from: client) {
            add(answers, "metrics") { ["metrics.txt": $0.metrics.map { ByteSlice($0) }] }
        }
        if facts.hasControlLeader == false { return omit("moves.json", "it needs a quorum") }
        do throws(ClientError) {
            add("moves.json", MovesDocument(try await client.moves(includePlanned: true), facts))
        } catch {
            omit("moves.json", error.description)
        }
    }

    /// The bundle as a tar.gz file; nil if there is no memory to compress it.
    public var archive: ByteSlice? {
        let manifest = Manifest(
            createdMs: createdAt.milliseconds,
            source: facts.name(of: facts.source),
            files: files.map(\.path).sorted(),
            complete: isComplete,
            missing: omissions
        )
        var tar = TarArchive(modificationTime: Int(createdAt.timeIntervalSince1970))
        tar.add("\(name)/manifest.json", ReportJSON.encode(manifest, style: .indented))
        for file in files.sorted(by: { $0.path < $1.path }) {
            tar.add("\(name)/\(file.path)", file.contents)
        }
        return CompressionCodec.gzip.compressed(tar.finish())
    }

    private mutating func read(
        _ sections: [ReportSection],
        from client: any KeyspaceAPI
    ) async -> [MemberAnswer]? {
        do throws(ClientError) {
            return try await client.reports(sections)
        } catch {
            omit(sections.map(\.rawValue).joined(separator: ", "), error.description)
            return nil
        }
    }

    private mutating func add(_ path: String, _ document: (some Encodable)?) {
        guard let contents = Self.json(document) else {
            return omit(path, facts.failure ?? "it was not available")
        }
        files.append((path, contents))
    }

    /// Adds files to each member's directory; a member that is down is listed as missing only once.
    private mutating func add(
        _ answers: [MemberAnswer],
        _ what: String,
        files contents: (NodeReport) -> [String: ByteSlice?]
    ) {
        for member in answers {
            guard let report = member.report else {
                omit(member.isConnected ? "\(member.name): \(what)" : member.name, member.error)
                continue
            }
            for case (let file, let bytes?) in contents(report) {
                files.append(("nodes/\(Self.directory(of: member))/\(file)", bytes))
            }
        }
    }

    /// One event per line, for grep and jq.
    private mutating func addTimeline(_ answers: [MemberAnswer]) {
        var lines = ByteWriter()
        for event in answers.events {
            lines.slice(ReportJSON.encode(TimelineLine(event), style: .sorted))
            lines.byte(UInt8(ascii: "\n"))
        }
        files.append(("timeline.jsonl", lines.slice))
        for member in answers {
            guard let dropped = member.report?.events?.dropped, dropped > 0 else { continue }
            let what = "\(member.name): \(Format.count(dropped, "older event"))"
            let reason = "a node keeps the latest events of each kind; its log has them all"
            omissions.append(Omission(what: what, reason: reason))
        }
    }

    private mutating func omit(_ what: String, _ reason: String) {
        isComplete = false
        let omission = Omission(what: what, reason: reason)
        if !omissions.contains(omission) { omissions.append(omission) }
    }

    private static func json(_ document: (some Encodable)?) -> ByteSlice? {
        document.map { ReportJSON.encode($0, style: .indented) }
    }

    /// The member's name, or its ID if the name is not safe or too long for a path in the archive.
    static func directory(of member: MemberAnswer) -> String {
        let isSafe =
            (1...40).contains(member.name.utf8.count) && member.name.first != "."
            && member.name.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0))
            }
        return isSafe ? member.name : String(member.id, radix: 16)
    }
}
