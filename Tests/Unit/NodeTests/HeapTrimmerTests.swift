import Testing

@testable import MartletNode

/// When the process gives free pages back.
@Suite struct HeapTrimmerTests {
    /// A process whose memory for records is 100.
    private struct Process {
        var trimmer = HeapTrimmer(recordMemoryBytes: 100)
        var recordBytes = 0

        /// How often it is trimmed, which leaves what is in use; by the next tick it has its size again.
        mutating func trims(
            size: Int,
            inUse: Int,
            ticks: Int = HeapTrimmer.pauseTicks + 1,
            recordBytesPerTick: Int = HeapTrimmer.stepBytes
        ) -> Int {
            var count = 0
            for _ in 0..<ticks {
                var resident = size
                recordBytes += recordBytesPerTick
                trimmer.passTick(recordBytes: recordBytes, residentBytes: { resident }) {
                    resident = inUse
                    count += 1
                }
            }
            return count
        }
    }

    @Test func whatRecordsAreExpectedToTakeIsKept() {
        var process = Process()
        let trims = [200, 201, 200, 201].map { process.trims(size: $0, inUse: 10) }
        #expect(trims == [0, 1, 0, 1])
    }

    @Test func aLoadThatNeedsAllPagesPaysOnceAPause() {
        var process = Process()
        #expect(process.trims(size: 300, inUse: 10, ticks: 3 * (HeapTrimmer.pauseTicks + 1)) == 3)
    }

    @Test func aLoadJustAboveTheBoundKeepsItsPages() {
        var process = Process()
        #expect(process.trims(size: 230, inUse: 10, ticks: 2 * HeapTrimmer.memoryTicks) == 4)
    }

    @Test func aNodeWithoutRecordsIsLeftAlone() {
        var process = Process()
        #expect(process.trims(size: 1_000, inUse: 10, recordBytesPerTick: 0) == 0)
    }

    @Test func aHeapThatIsAllInUseIsSeldomTrimmed() {
        var process = Process()
        let sizes = (0...260).filter { process.trims(size: $0, inUse: $0) > 0 }
        #expect(sizes == [201, 214, 228, 243, 259])
    }

    @Test func theBoundFallsWithWhatIsInUse() {
        var process = Process()
        let trims = [(1_000, 1_000), (201, 10), (1_100, 10), (201, 10)].map {
            process.trims(size: $0, inUse: $1)
        }
        #expect(trims == [1, 0, 1, 1])
    }
}
