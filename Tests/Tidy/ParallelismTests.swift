import Foundation
import Synchronization
import Testing

private let widthVariable = "SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH"

/// Makes `swift test` run only as many tests at once as there are cooperative threads.
///
/// Swift Testing would start thousands, and those with a timeout would queue for minutes behind simulations
/// that never suspend. A manifest cannot pass options to the tests, so this runs when they are loaded.
@used @section(".init_array")
let limitParallelism: @convention(c) () -> Void = {
    setenv(widthVariable, "\(ProcessInfo.processInfo.activeProcessorCount)", 0)
}

struct ParallelismTests {
    private static let running = Atomic(0)

    /// The variable is experimental, so a new toolchain may ignore it.
    @Test(arguments: 0..<100)
    func theLimitIsInEffect(_: Int) async throws {
        let width = try #require(getenv(widthVariable).flatMap { Int(String(cString: $0)) })
        let count = Self.running.add(1, ordering: .relaxed).newValue
        await Task.yield()
        Self.running.subtract(1, ordering: .relaxed)
        #expect(count <= width)
    }
}
