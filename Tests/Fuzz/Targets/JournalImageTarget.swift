import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage

/// Journals as the real code writes them, damaged as the input says, and opened again.
extension FuzzTarget {
    static func journalImageSamples() -> [ByteSlice] {
        let batch: [UInt8] = [0, 1, 1, 2, 8, 0, 2]
        return [
            ByteSlice(batch), ByteSlice(batch + batch + [1, 0, 200, 7]),
            ByteSlice(batch + [2, 1] + batch + [3, 0, 90, 5, 1, 2, 3, 4, 5]),
            ByteSlice(batch + batch + [4, 0, 1, 44] + batch),
        ]
    }

    static func journalImage(_ input: ByteSlice, _ run: FuzzRun) {
        let disk = MemoryDisk()
        var choices = Choices(input)
        var settings = JournalSettings()
        settings.fileBytes = 2_048
        settings.salt = 7
        do throws(StorageError) {
            let (journal, _) = try Journal.open(on: disk, in: "j", settings: settings)
            var story = JournalStory(journal: journal, disk: disk)
            while !choices.isAtEnd { try story.go(on: &choices) }
        } catch {
            return run.expect(false, "a healthy disk, and \(error)")
        }
        let first = reopened(disk, settings)
        let second = reopened(disk, settings)
        // A journal that opened is one that opens, with the same content.
        if let first { run.expect(second == first, "recovered in two ways") }
    }

    private static func reopened(
        _ disk: MemoryDisk,
        _ settings: JournalSettings
    ) -> [RecoveredGroup]? {
        try? Journal.open(on: disk, in: "j", settings: settings).recovered
    }
}

/// What is written, and how it is damaged, choice by choice.
private struct JournalStory {
    let journal: Journal<MemoryDisk>
    let disk: MemoryDisk
    private var index: UInt64 = 0

    /// Selects the file that is damaged next.
    private var chosen = 0

    init(journal: Journal<MemoryDisk>, disk: MemoryDisk) {
        self.journal = journal
        self.disk = disk
    }

    /// How much a story may write: long ones find nothing new.
    private static let indexMax: UInt64 = 64

    mutating func go(on choices: inout Choices) throws(StorageError) {
        let path = disk.files.keys.sorted()[chosen % disk.files.count]
        switch choices.byte() % 6 {
        case 0: try write(&choices)
        case 1:
            let (offset, mask) = (choices.number(below: .max), choices.byte())
            disk.change(path) { if !$0.isEmpty { $0[offset % $0.count] ^= mask } }
        case 2: try journal.release(GroupID(1), upTo: LogIndex(UInt64(choices.byte())))
        case 3: disk.overwrite(path, at: choices.number(below: .max), with: choices.shortSlice())
        case 4: disk.change(path) { $0 = Array($0.prefix(choices.number(below: .max))) }
        default: chosen = Int(choices.byte())
        }
    }

    private mutating func write(_ choices: inout Choices) throws(StorageError) {
        guard index < Self.indexMax else { return }
        var batch = JournalBatch()
        let group = GroupID(1)
        let term = Term(UInt64(choices.byte() % 4) + 1)
        if choices.byte() & 1 == 1 {
            let state = JournalState(term: term, votedFor: 1, commitIndex: LogIndex(index))
            batch.states = [JournalGroupState(group: group, state: state)]
        }
        for _ in 0..<choices.byte() % 4 {
            index += 1
            let payload = choices.shortSlice()
            batch.entries.append(
                JournalEntry(
                    group: group,
                    index: LogIndex(index),
                    term: term,
                    kind: 1,
                    payload: payload
                )
            )
        }
        guard !batch.isEmpty else { return }
        try journal.append(batch)
        try journal.sync()
    }
}

extension MemoryDisk {
    /// Overwrites as much of a range as the file has.
    func overwrite(_ path: String, at start: Int, with bytes: ByteSlice) {
        change(path) {
            for (offset, byte) in zip($0.indices.dropFirst(start), bytes.array) {
                $0[offset] = byte
            }
        }
    }
}
