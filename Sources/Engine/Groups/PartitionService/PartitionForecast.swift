internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// What a partition will be once the entries that are under way are committed.
///
/// Every answer follows from the log alone: its leader can give it before the disks have the entry.
/// It keeps no records, as nobody reads them before that.
struct PartitionForecast {
    private var partition: Partition

    /// Of the leader whose log it goes by.
    let term: Term

    /// What is up to here is in it.
    private(set) var index: LogIndex

    /// As the partition is, with `index` applied.
    init(_ partition: Partition, at index: LogIndex, in term: Term) {
        self.partition = partition
        self.index = index
        self.term = term
        forgetRecords()
    }

    /// Goes on to `entries`, and hands out what will become of each command.
    mutating func advance(
        through entries: [Entry],
        _ body: (CommandHeader, Result<PartitionResponse, PartitionRefusal>) -> Void
    ) {
        guard let last = entries.last else { return }
        for entry in entries where entry.kind == .command {
            guard let header = try? CommandHeader(decoding: entry.payload) else { continue }
            let result = partition.apply(
                header.kind,
                CommandHeader.body(of: entry.payload),
                in: entry.term,
                at: header.time
            )
            if let result { body(header, result) }
        }
        index = last.index
        forgetRecords()
    }

    private mutating func forgetRecords() { partition.release(before: partition.highWatermark) }
}

extension Partition {
    /// Applies what an entry of the group's log asks for; nil if it does not decode, on every node alike.
    mutating func apply(
        _ kind: CommandKind,
        _ body: ByteSlice,
        in term: Term,
        at time: GroupTime
    ) -> Result<PartitionResponse, PartitionRefusal>? {
        // Terms that the wire has no room for would take two thousand million elections.
        let epoch = LeaderEpoch(term) ?? LeaderEpoch(.max)
        defer { dateRecords(epoch: epoch, at: time, isImport: kind.isRecordImport) }
        guard kind != .append else {
            return append(body, epoch: epoch, at: time).map { .appended($0) }
        }
        if kind == .dateRecords {
            var reader = ByteReader(body)
            guard let clock = try? ClockOffset(from: &reader) else { return nil }
            apply(clock, epoch: epoch, at: time)
            return .success(.configured)
        }
        // High offsets in a command of an older kind stay malformed, as they are on older nodes.
        if kind.isRecordImport {
            guard let command = try? ImportCommand(decoding: body), command.commandKind == kind
            else { return nil }
            return apply(importing: command, epoch: epoch, at: time).map { .appended($0) }
        }
        if kind.isShareChange {
            guard let command = try? ShareCommand(decoding: body), command.commandKind == kind
            else { return nil }
            return .success(.shared(apply(sharing: command, epoch: epoch, at: time)))
        }
        guard kind != .changeRemoteLog else {
            return (try? RemoteLogCommand(decoding: body)).map { apply($0, at: time) }
        }
        guard let command = try? PartitionCommand(decoding: body) else { return nil }
        return apply(command, epoch: epoch, at: time)
    }
}
