internal import MartletModel
internal import MartletStorage

/// `GroupMessage.leaderRequest`.
struct LeaderRequestNote: Equatable {
    var group: GroupID
    var isOneOfMany: Bool

    var encoded: ByteSlice {
        var writer = GroupMessage.leaderRequest.writer(for: group)
        writer.byte(isOneOfMany ? 1 : 0)
        return writer.slice
    }
}

extension LeaderRequestNote {
    init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        group = try GroupMessage.leaderRequest.group(from: &reader)
        isOneOfMany = try reader.byte() != 0
    }
}

/// `GroupMessage.sleptTime`.
struct SleptTimeNote: Equatable {
    var record: SleepReport.Record

    var encoded: ByteSlice {
        var writer = GroupMessage.sleptTime.writer(for: record.group)
        record.encodeSleep(into: &writer)
        return writer.slice
    }
}

extension SleptTimeNote {
    init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        let group = try GroupMessage.sleptTime.group(from: &reader)
        record = try SleepReport.Record(of: group, decoding: &reader)
    }
}
