import MartletEnvironment
import MartletModel
import MartletSystemEnvironment
import Testing

/// `test_large_batches.py` covers the bytes that a socket holds.
@Suite struct FileLendingTests {
    @Test func aLoanAndARecallExcludeEachOther() throws {
        try withDisk { disk in
            let cleaned = try disk.open("f", .create)
            try disk.zeroFill(cleaned, to: 1 << 20)
            try disk.sync(cleaned)
            let read = try disk.open("f", .read)
            var loan = disk.lend(read)
            disk.close(read)
            // Other file systems than ext4 and XFS lend nothing.
            let use = withExtendedLifetime(loan) { disk.recall(cleaned, ranges: []) }
            #expect(use == (loan == nil ? .unused : .lent))
            loan = nil
            // A process that another test is starting may have the descriptor for a moment.
            #expect((0..<1_000_000).contains { _ in disk.recall(cleaned, ranges: []) == .unused })
            #expect(disk.lend(try disk.open("f", .read)) == nil)
        }
    }
}
