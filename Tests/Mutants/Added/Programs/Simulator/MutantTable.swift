internal import Glibc
internal import MartletCheckers
internal import MartletSimulation

/// Plants each mutant and counts the seeds until it is found, in several ranges of seeds; prints
/// Markdown.
struct MutantTable {
    let seedsMax: UInt64
    let firstSeed: UInt64
    let ranges: UInt64
    let jobs: Int

    /// Which are planted, as `Mutant.all` numbers them.
    let places: [Int]

    /// Ranges begin so far apart that none meets the next.
    private static let rangePause: UInt64 = 100_000

    /// Seeds after which a mutant is to be found in more than half of the ranges.
    private static let medianMax: UInt64 = 200

    private struct Finding: Sendable {
        var invariant: Invariant

        /// How many seeds it took, this one included.
        var seeds: UInt64

        /// Whether the seed fails without the mutant, too: then it has found something else.
        var isSpurious: Bool
    }

    /// What the ranges of one mutant came to; nil where it was not found.
    private struct Row: Sendable {
        var place: Int
        var findings: [Finding?]

        var killed: [Finding] { findings.compactMap { $0 }.filter { !$0.isSpurious } }
        var isSound: Bool { median <= medianMax && !findings.contains { $0?.isSpurious == true } }

        /// Of all ranges, the best first; one without a finding is worse than any other.
        var seeds: [UInt64] {
            killed.map(\.seeds).sorted() + repeatElement(.max, count: findings.count - killed.count)
        }
        var median: UInt64 { seeds[seeds.count / 2] }
        var worst: UInt64 { seeds[seeds.count - 1] }

        /// Most often first, each once.
        var invariants: [Invariant] {
            Invariant.allCases
                .map { invariant in (invariant, killed.count { $0.invariant == invariant }) }
                .filter { $0.1 > 0 }
                .sorted { ($1.1, $0.0.rawValue) < ($0.1, $1.0.rawValue) }
                .map(\.0)
        }
    }

    /// Whether each was found soon enough, and only by seeds that pass without it.
    func run() async -> Bool {
        print("| mutant | found by | seeds until found, median | worst of \(ranges) ranges |")
        print("|---|---|---|---|")
        var rows: [Row] = []
        await withTaskGroup(of: Row.self) { group in
            var next = 0
            func startNext() {
                guard next < places.count else { return }
                let place = places[next]
                group.addTask { row(place) }
                next += 1
            }
            for _ in 0..<jobs { startNext() }
            for await row in group {
                rows.append(row)
                // What is done is told in order, for whoever waits.
                print(line(row))
                fflush(nil)
                startNext()
            }
        }
        rows.sort { $0.place < $1.place }
        tellInvariants(rows)
        summarize(rows)
        return rows.allSatisfy(\.isSound)
    }

    private func line(_ row: Row) -> String {
        let names = row.invariants.map { "\($0.rawValue) \($0)" }.joined(separator: ", ")
        let worst =
            row.worst < .max
            ? text(row.worst) : "\(text(row.worst)), \(row.killed.count) of \(ranges) ranges"
        return "| \(Mutant.all[row.place].name) | \(names) | \(text(row.median)) | \(worst) |"
    }

    /// Who was not found needs more seeds than were tried.
    private func text(_ seeds: UInt64) -> String { seeds < .max ? "\(seeds)" : ">\(seedsMax)" }

    private func tellInvariants(_ rows: [Row]) {
        print("\n| invariant | mutants that it found |")
        print("|---|---|")
        for invariant in Invariant.allCases {
            let found = rows.filter { $0.invariants.contains(invariant) }
                .map { Mutant.all[$0.place].name }
            print("| \(invariant.rawValue) \(invariant) | \(found.joined(separator: ", ")) |")
        }
    }

    private func summarize(_ rows: [Row]) {
        let killed = rows.count { !$0.killed.isEmpty }
        let medians = rows.map(\.median).sorted()
        guard let worst = rows.map(\.worst).max() else { return }
        print(
            "\nmutants: \(rows.count) planted, \(killed) killed, "
                + "median seeds \(text(medians[medians.count / 2])), worst \(text(worst))"
        )
    }

    private func row(_ place: Int) -> Row {
        let findings = (0..<ranges).map { range in
            firstFinding(of: Mutant.all[place], from: firstSeed + range * Self.rangePause)
        }
        return Row(place: place, findings: findings)
    }

    private func firstFinding(of mutant: Mutant, from first: UInt64) -> Finding? {
        for offset in 0..<seedsMax {
            let options = mutant.options(seed: first + offset)
            guard let violation = ClusterSimulation.run(options).violation else { continue }
            let other = ClusterSimulation.run(mutant.control(seed: first + offset)).violation
            if let other {
                print("FAILED without \(mutant.name), seed \(first + offset): \(other)")
            }
            return Finding(
                invariant: violation.invariant,
                seeds: offset + 1,
                isSpurious: other != nil
            )
        }
        return nil
    }
}
