import Dispatch
import MartletLiveFuzzTargets

extension LiveTarget {
    /// Blocks libFuzzer's thread until the input has run, and traps on a fault.
    func runBlocking(_ input: [UInt8]) {
        let done = DispatchSemaphore(value: 0)
        Task.detached {
            do { try await run(input) } catch { fatalError("\(error)") }
            done.signal()
        }
        done.wait()
    }
}
