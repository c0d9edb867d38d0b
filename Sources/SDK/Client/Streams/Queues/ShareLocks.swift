internal import MartletKafkaWire

/// A partition as the share protocol names it.
struct SharePartition: Hashable, Comparable, Sendable {
    let topicID: KafkaUUID
    let index: Int32

    static func < (left: Self, right: Self) -> Bool {
        (left.topicID, left.index) < (right.topicID, right.index)
    }
}

/// KIP-932's codes, and KIP-1222's for renewal.
package enum AcknowledgeType: Int8, Sendable {
    /// An acquired offset that has no record, because of compaction or a transaction marker.
    case gap = 0
    case accept, release, reject, renew
}

/// The lock on an acquired record.
struct RecordLock: Sendable {
    /// The serial number tells a delivery from a later one of the same record.
    struct ID: Sendable {
        let node: Int32
        let partition: SharePartition
        let offset: Int64
        let serial: Int
    }

    let serial: Int
    var expiry: Duration
    let renewalEnd: Duration
    var isRenewing = false
}

/// Acknowledgements for one broker.
struct Acknowledgements: Sendable {
    /// `number` counts the consumer's acknowledgements, so that a commit can wait for earlier ones.
    typealias Range = (offsets: ClosedRange<Int64>, type: AcknowledgeType, number: Int)

    /// By first offset, so that a final acknowledgement replaces an unsent renewal.
    private(set) var partitions: [SharePartition: [Int64: Range]] = [:]

    /// The lowest number among the ranges.
    private(set) var firstNumber: Int?

    var isEmpty: Bool { firstNumber == nil }

    mutating func add(_ range: Range, in partition: SharePartition) {
        partitions[partition, default: [:]][range.offsets.lowerBound] = range
        firstNumber = min(firstNumber ?? .max, range.number)
    }

    /// Removes and returns the acknowledgements of some types.
    mutating func take(where isTaken: (AcknowledgeType) -> Bool) -> Acknowledgements {
        var (taken, kept) = (Acknowledgements(), Acknowledgements())
        if partitions.values.allSatisfy({ $0.values.allSatisfy { isTaken($0.type) } }) {
            swap(&self, &taken)
            return taken
        }
        for (partition, ranges) in partitions {
            for range in ranges.values {
                if isTaken(range.type) {
                    taken.add(range, in: partition)
                } else {
                    kept.add(range, in: partition)
                }
            }
        }
        self = kept
        return taken
    }

    /// How many of the application's records of a partition are accepted, released or rejected.
    func outcomeCount(in partition: SharePartition) -> Int {
        partitions[partition]?.values.count { $0.type != .gap && $0.type != .renew } ?? 0
    }

    var outcomeCount: Int { partitions.keys.reduce(0) { $0 + outcomeCount(in: $1) } }

    /// A partition's ranges in order, with adjacent ones of the same type merged.
    func ranges(in partition: SharePartition) -> [Range] {
        var merged: [Range] = []
        for (_, next) in (partitions[partition] ?? [:]).sorted(by: { $0.key < $1.key }) {
            if let last = merged.last, last.type == next.type,
                last.offsets.upperBound + 1 == next.offsets.lowerBound
            {
                merged[merged.count - 1].offsets = last.offsets.lowerBound...next.offsets.upperBound
            } else {
                merged.append(next)
            }
        }
        return merged
    }
}

/// The locks that one broker has granted, and the acknowledgements on their way to it.
struct BrokerLocks: Sendable {
    var held: [SharePartition: [Int64: RecordLock]] = [:]
    var pending = Acknowledgements()

    /// The `firstNumber` of the request in flight.
    var firstUnanswered: Int?

    /// The broker's lock duration, from its last response.
    var duration = Duration.seconds(30)

    var isEmpty: Bool { held.values.allSatisfy(\.isEmpty) }

    func holds(_ id: RecordLock.ID, at now: Duration) -> Bool {
        held[id.partition]?[id.offset].map { $0.serial == id.serial && now < $0.expiry } ?? false
    }

    /// Queues an acknowledgement, which ends the lock unless it is a renewal; false if there is no such lock.
    mutating func queue(_ type: AcknowledgeType, for id: RecordLock.ID, number: Int) -> Bool {
        guard held[id.partition]?[id.offset]?.serial == id.serial else { return false }
        if type != .renew { held[id.partition]?[id.offset] = nil }
        pending.add((id.offset...id.offset, type, number), in: id.partition)
        return true
    }

    /// Forgets expired locks, and queues the renewal of those that are half over.
    mutating func maintain(at now: Duration, number: Int) {
        for (partition, locks) in held {
            for (offset, lock) in locks where lock.expiry - now < duration / 2 {
                if now >= lock.expiry {
                    held[partition]?[offset] = nil
                } else if now < lock.renewalEnd, !lock.isRenewing {
                    held[partition]?[offset]?.isRenewing = true
                    pending.add((offset...offset, .renew, number), in: partition)
                }
            }
        }
    }

    /// Applies the answer to a partition's renewals; after a failure they are tried again until expiry.
    mutating func finishRenewals(
        _ sent: Acknowledgements,
        in partition: SharePartition,
        confirmedAt time: Duration?
    ) {
        for (offset, range) in sent.partitions[partition] ?? [:] where range.type == .renew {
            held[partition]?[offset]?.isRenewing = false
            if let time { held[partition]?[offset]?.expiry = time + duration }
        }
    }
}
