internal import MartletModel
internal import MartletStorage

/// The value files that a durable snapshot has replaced, until no reader pins them.
struct RetiredFiles {
    private struct Entry {
        var file: ValueFile

        /// The last generation whose manifest listed it.
        let generation: Int
        var lastProgress: Tick
    }

    /// Numbers the manifests, so that only readers that can pin a file extend its life.
    private(set) var generation = 0
    private var entries: [Entry] = []

    /// Nil while a deletion is in progress.
    private var nextDeletion: Tick? = .zero

    var isEmpty: Bool { entries.isEmpty }

    func containsFile(below number: UInt64) -> Bool { entries.contains { $0.file.number < number } }

    mutating func retire(_ old: ValueManifest, for new: ValueManifest, at now: Tick) {
        let listed = Set(new.files.map(\.number))
        entries += old.files.map { Entry(file: $0, generation: generation, lastProgress: now) }
        entries.removeAll { listed.contains($0.file.number) }
        generation += 1
    }

    mutating func noteProgress(ofGeneration reader: Int, at now: Tick) {
        for index in entries.indices where entries[index].generation >= reader {
            entries[index].lastProgress = now
        }
    }

    /// Returns the files that are unpinned, or whose readers have stalled and will now fail.
    mutating func beginDeleting(at now: Tick, pinTicksMax: Int) -> [UInt64] {
        guard let nextDeletion, now >= nextDeletion else { return [] }
        var numbers: [UInt64] = []
        for index in entries.indices
        where isKnownUniquelyReferenced(&entries[index].file)
            || now >= entries[index].lastProgress + pinTicksMax
        {
            numbers.append(entries[index].file.number)
        }
        if !numbers.isEmpty { self.nextDeletion = nil }
        return numbers
    }

    mutating func didDelete(_ numbers: [UInt64]) {
        let deleted = Set(numbers)
        entries.removeAll { deleted.contains($0.file.number) }
        nextDeletion = .zero
    }

    mutating func retryDeleting(at tick: Tick) { nextDeletion = tick }
}
