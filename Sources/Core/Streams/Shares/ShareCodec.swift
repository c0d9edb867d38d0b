public import MartletModel

/// The first byte of a share command's action; the numbers are on disk.
private enum ShareActionKind: UInt8 {
    case initialize = 1
    case acquire = 2
    case acknowledge = 3
    case releaseAll = 4
    case archive = 5
    case expire = 6
    case reset = 7
    case delete = 8
}

/// The state of a range in a snapshot; the numbers are on disk.
private enum ShareStateKind: UInt8 {
    case available = 1
    case acquired = 2
    case acquiredForLastAttempt = 3
    case rejected = 4
    case deliveryLimitReached = 5
}

// A list of ranges is a count, and for each range its distance from the previous one and its length, all as
// varints. It is therefore sorted and disjoint by construction.
extension ShareCommand {
    public var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 64 + group.count)
        writer.lengthPrefixed(group)
        writer.integer(epoch.number)
        switch action {
        case .initialize(let offset, let stamp):
            writer.byte(ShareActionKind.initialize.rawValue)
            writer.varints(UInt64(offset.number), stamp)
        case .acquire(let member, let spans, let rules):
            writer.byte(ShareActionKind.acquire.rawValue)
            writer.lengthPrefixed(member)
            writer.ranges(spans, \.offsets) { $0.byte($1.isDeliverable ? 1 : 0) }
            writer.integer(rules.lockMilliseconds)
            writer.integer(rules.deliveryLimit ?? 0)
            writer.integer(rules.locksMax)
        case .acknowledge(let member, let acknowledgements, let milliseconds):
            writer.byte(ShareActionKind.acknowledge.rawValue)
            writer.lengthPrefixed(member)
            writer.ranges(acknowledgements, \.offsets) { $0.integer($1.kind.rawValue) }
            writer.integer(milliseconds)
        case .releaseAll(let member):
            writer.byte(ShareActionKind.releaseAll.rawValue)
            writer.lengthPrefixed(member)
        case .archive(let ranges):
            writer.byte(ShareActionKind.archive.rawValue)
            writer.ranges(ranges, \.self) { _, _ in }
        case .expire: writer.byte(ShareActionKind.expire.rawValue)
        case .reset(let offset, let stamp):
            writer.byte(ShareActionKind.reset.rawValue)
            writer.varints(UInt64(offset.number), stamp)
        case .delete(let stamp):
            writer.byte(ShareActionKind.delete.rawValue)
            writer.varint(stamp)
        }
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        group = try reader.lengthPrefixed(limit: ShareLimits.storedGroupIDBytesMax)
        epoch = LeaderEpoch(try reader.integer())
        action = try reader.shareAction()
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a share command") }
    }
}

extension SharePartition {
    /// Writes a group's progress as the body of a snapshot chunk.
    func encode(as group: ByteSlice, into writer: inout ByteWriter) {
        writer.lengthPrefixed(group)
        writer.varints(UInt64(endOffset.number), stamp)
        writer.integer(epoch.number)
        writer.ranges(ranges, \.offsets) { writer, range in
            writer.integer(range.deliveryCount)
            switch range.state {
            case .available: writer.byte(ShareStateKind.available.rawValue)
            case .acquired(let lock):
                let kind: ShareStateKind = lock.isLastAttempt ? .acquiredForLastAttempt : .acquired
                writer.byte(kind.rawValue)
                writer.lengthPrefixed(lock.member)
                writer.integer(lock.deadline.number)
            case .deadLetter(.rejected): writer.byte(ShareStateKind.rejected.rawValue)
            case .deadLetter(.deliveryLimitReached):
                writer.byte(ShareStateKind.deliveryLimitReached.rawValue)
            }
        }
    }
}

extension Partition {
    /// Reads one group's progress from a snapshot chunk.
    mutating func decodeShare(from reader: inout ByteReader) throws(DecodeError) {
        let group = try reader.lengthPrefixed(limit: ShareLimits.storedGroupIDBytesMax).compacted
        let end = try reader.offset(after: .zero)
        let stamp = try reader.varint()
        let epoch = LeaderEpoch(try reader.integer())
        let ranges = try reader.ranges { (reader, offsets) throws(DecodeError) in
            let count = try reader.integer(Int16.self)
            guard count >= 0 else { throw .malformed("negative delivery count") }
            return ShareRange(offsets, deliveryCount: count, state: try reader.shareState())
        }
        let share = SharePartition(ranges: ranges, endOffset: end, stamp: stamp, epoch: epoch)
        guard end <= highWatermark, ranges.last?.offsets.upperBound ?? end <= end,
            share.unfinishedCount <= ShareLimits.recordLocksMax
        else { throw .malformed("invalid progress of a share group") }
        guard shares.count < ShareLimits.groupsPerPartitionMax else {
            throw .tooLarge("more than \(ShareLimits.groupsPerPartitionMax) share groups")
        }
        guard shares.updateValue(share, forKey: group) == nil else {
            throw .malformed("duplicate share group")
        }
        shareRecordCount += share.unfinishedCount
    }
}

extension ByteWriter {
    fileprivate mutating func ranges<Item>(
        _ items: [Item],
        _ offsets: (Item) -> Range<Offset>,
        _ writeRest: (inout ByteWriter, Item) -> Void
    ) {
        varint(UInt64(items.count))
        var end = Offset.zero
        for item in items {
            let range = offsets(item)
            precondition(range.lowerBound >= end && !range.isEmpty, "ranges out of order")
            varints(UInt64(range.lowerBound - end), UInt64(range.length))
            writeRest(&self, item)
            end = range.upperBound
        }
    }
}

extension ByteReader {
    fileprivate mutating func offset(after base: Offset) throws(DecodeError) -> Offset {
        let distance = try varint()
        guard distance <= UInt64(RecordLimits.offsetMax - base.number) else {
            throw .malformed("invalid offset")
        }
        return base + Int64(distance)
    }

    fileprivate mutating func ranges<Item>(
        _ readRest: (inout ByteReader, Range<Offset>) throws(DecodeError) -> Item
    ) throws(DecodeError) -> [Item] {
        let count = try varint()
        guard count <= UInt64(ShareLimits.rangesPerCommandMax) else {
            throw .tooLarge("\(count) offset ranges")
        }
        var items: [Item] = []
        var end = Offset.zero
        for _ in 0..<count {
            let start = try offset(after: end)
            end = try offset(after: start)
            guard end > start else { throw .malformed("empty offset range") }
            items.append(try readRest(&self, start..<end))
        }
        return items
    }

    /// Copied, because a lock would otherwise keep its whole log entry in memory.
    private mutating func member() throws(DecodeError) -> ByteSlice {
        try lengthPrefixed(limit: ShareLimits.memberIDBytesMax).compacted
    }

    private mutating func lockMilliseconds() throws(DecodeError) -> Int32 {
        let milliseconds = try integer(Int32.self)
        guard milliseconds > 0 else { throw .malformed("invalid lock duration") }
        return milliseconds
    }

    private mutating func shareRules() throws(DecodeError) -> ShareRules {
        var rules = ShareRules()
        rules.lockMilliseconds = try lockMilliseconds()
        let limit = try integer(Int16.self)
        rules.deliveryLimit = limit == 0 ? nil : limit
        rules.locksMax = try integer()
        guard limit >= 0, rules.locksMax > 0,
            rules.locksMax <= ShareLimits.recordLocksMax
        else { throw .malformed("invalid share group settings") }
        return rules
    }

    fileprivate mutating func shareAction() throws(DecodeError) -> ShareCommand.Action {
        let number = try byte()
        guard let kind = ShareActionKind(rawValue: number) else {
            throw .malformed("unknown share command \(number)")
        }
        switch kind {
        case .initialize: return .initialize(try offset(after: .zero), stamp: try varint())
        case .acquire:
            let member = try member()
            let spans = try ranges { (reader, offsets) throws(DecodeError) in
                ShareSpan(offsets, isDeliverable: try reader.byte() != 0)
            }
            return .acquire(member: member, spans, try shareRules())
        case .acknowledge:
            let member = try member()
            let acknowledgements = try ranges { (reader, offsets) throws(DecodeError) in
                guard let kind = ShareAcknowledgement.Kind(rawValue: try reader.integer()) else {
                    throw .malformed("unknown acknowledgement type")
                }
                return ShareAcknowledgement(offsets, kind)
            }
            let milliseconds = try lockMilliseconds()
            return .acknowledge(member: member, acknowledgements, lockMilliseconds: milliseconds)
        case .releaseAll: return .releaseAll(member: try member())
        case .archive: return .archive(try ranges { (_, offsets) throws(DecodeError) in offsets })
        case .expire: return .expire
        case .reset: return .reset(try offset(after: .zero), stamp: try varint())
        case .delete: return .delete(stamp: try varint())
        }
    }

    fileprivate mutating func shareState() throws(DecodeError) -> ShareRange.State {
        let number = try byte()
        guard let kind = ShareStateKind(rawValue: number) else {
            throw .malformed("unknown record state \(number)")
        }
        switch kind {
        case .available: return .available
        case .acquired, .acquiredForLastAttempt:
            return .acquired(
                ShareLock(
                    member: try member(),
                    deadline: GroupTime(try integer()),
                    isLastAttempt: kind == .acquiredForLastAttempt
                )
            )
        case .rejected: return .deadLetter(.rejected)
        case .deliveryLimitReached: return .deadLetter(.deliveryLimitReached)
        }
    }
}
