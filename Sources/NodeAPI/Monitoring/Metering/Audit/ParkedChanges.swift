internal import DequeModule
internal import MartletController
internal import MartletModel

/// The changes in a node's unacknowledged submissions, and their copy in the cluster's metadata
/// (docs/design/access-control.md).
///
/// The copy is a hidden setting with one line for each change: `BOOT NUMBER RECORD`. It keeps the IDs of
/// the submissions, so the audit log skips those that it already has.
struct ParkedChanges {
    /// From this size on nothing more is parked; the shares of `AuditQueue` stop callers long before.
    static let bytesMax: Int = 512 << 10

    private let name: String

    /// `isHeld` is false for changes that another process has made, for which no reply waits.
    private var unwritten: Deque<(changes: Submission, isHeld: Bool)> = []

    /// The settings of removed nodes whose changes this node has taken over.
    private var adopted: [String] = []
    private var lastProposal: (change: ClusterConfigChange, at: Instant)?

    /// The setting's value for the unwritten changes.
    private(set) var text: String = ""

    init(of node: NodeID) { name = Self.name(of: node) }

    mutating func add(_ changes: Submission, isHeld: Bool) {
        unwritten.append((changes, isHeld))
        text += Self.text(of: changes)
    }

    /// Forgets the first submission, and returns how many held changes it had.
    mutating func removeFirst() -> Int {
        guard let first = unwritten.popFirst() else { return 0 }
        text = unwritten.map { Self.text(of: $0.changes) }.joined()
        return first.isHeld ? first.changes.records.count : 0
    }

    func isStored(in image: MetadataImage) -> Bool { image.clusterSetting(name) ?? "" == text }

    /// Whether the current changes have been proposed, and are not stored yet.
    func isInFlight(in image: MetadataImage) -> Bool {
        lastProposal?.change.settings.first?.value == text && !isStored(in: image)
    }

    /// What this node's earlier boots have parked.
    func stored(in image: MetadataImage) -> [Submission] {
        Self.submissions(in: image.clusterSetting(name) ?? "")
    }

    /// Returns what removed nodes have parked, once.
    mutating func adopt(from image: MetadataImage) -> [Submission] {
        let parked = image.clusterSettings.filter {
            $0.name.hasPrefix(InternalSetting.parkedAuditPrefix)
        }
        let orphans: [TopicSetting] = parked.filter { setting in
            setting.name != name && !adopted.contains(setting.name)
                && !image.members.contains { Self.name(of: $0.id) == setting.name }
        }
        adopted += orphans.map(\.name)
        return orphans.flatMap { Self.submissions(in: $0.value) }
    }

    /// The change that stores the unwritten changes if `isStalled`, or removes the copy of written ones.
    mutating func changeDue(
        in image: MetadataImage,
        isStalled: Bool,
        at now: Instant
    ) -> ClusterConfigChange? {
        let change: ClusterConfigChange
        if text.isEmpty {
            let stored: [String] = ([name] + adopted).filter { image.clusterSetting($0) != nil }
            guard !stored.isEmpty else { return nil }
            change = ClusterConfigChange(removed: stored)
        } else {
            guard isStalled, !isStored(in: image) else { return nil }
            change = ClusterConfigChange(settings: [TopicSetting(name: name, value: text)])
        }
        if let last = lastProposal, last.change == change,
            now < last.at + MeteringLimits.resendNanoseconds
        {
            return nil
        }
        lastProposal = (change, now)
        return change
    }

    private static func name(of node: NodeID) -> String {
        InternalSetting.parkedAuditPrefix + node.hex
    }

    private static func text(of changes: Submission) -> String {
        changes.records.map { "\(changes.id.boot) \(changes.id.number) \($0.text)\n" }.joined()
    }

    private static func submissions(in text: String) -> [Submission] {
        var found: [Submission] = []
        for line in text.utf8.split(separator: UInt8(ascii: "\n")) {
            let fields: [String] = line.split(separator: UInt8(ascii: " "), maxSplits: 2)
                .map { String(decoding: $0, as: UTF8.self) }
            guard fields.count == 3, let boot = UInt64(fields[0]), let number = UInt64(fields[1])
            else { continue }
            let id = SubmissionID(boot: boot, number: number)
            if found.last?.id != id { found.append(Submission(id: id, records: [])) }
            found[found.count - 1].records.append(ByteSlice(fields[2]))
        }
        return found
    }
}
